/**
 * Holds the last chapter against `sweep --max-faults`: its counts of faults, and the plans that it plays.
 *
 * The chapter's commands try only some kinds of faults, so that they end within seconds. FULL_SEARCH=1 also shows that
 * the other default kinds give no shorter plan.
 */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { PROGRAM, scratchFile, skipWithout } from "./browser.ts";

type Step = Readonly<Record<string, unknown>>;

interface Scenario {
  readonly cluster: unknown;
  readonly topics: unknown;
  readonly steps: readonly Step[];
  readonly variants: Readonly<Record<string, { readonly set?: unknown; readonly then: readonly Step[] }>>;
}

interface Answer {
  readonly question: string;
  readonly survives: number | null;
  readonly fails_with: number | null;
  readonly counter_examples: readonly { readonly file: string }[];
}

const skip = skipWithout("highwater", existsSync(PROGRAM));
const skipFullSearch = skip || (!process.env.FULL_SEARCH && "FULL_SEARCH is not set");

const read = (path: string): Scenario => JSON.parse(readFileSync(path, "utf8"));
const chapter = read("../scenarios/lessons/lesson-21-how-many-faults.json");
const searched = read("../scenarios/matrix/how-many-faults.json");

/** Returns what a sweep with these arguments says about lost messages. */
function search(args: readonly string[]): Answer {
  const output = ["--json", "--plans-dir", scratchFile("plans")];
  const { stdout, stderr } = spawnSync(PROGRAM, ["sweep", ...args, ...output], { encoding: "utf8" });
  assert.notEqual(stdout, "", stderr);

  const answers: Answer[] = JSON.parse(stdout).answers;
  return answers.find(({ question }) => question === "loss") ?? assert.fail(stdout);
}

/** Returns the faults and repairs in their order. Their times differ, because a lesson waits to explain each one. */
function planOf(steps: readonly Step[]): string[] {
  const HARMLESS = ["wait", "expect", "send", "show", "command"];
  const actions = steps.filter((step) => !HARMLESS.some((verb) => verb in step));

  // A list of one name means the same as that name.
  const unwrap = (_: string, value: unknown) => (Array.isArray(value) && value.length === 1 ? value[0] : value);
  return actions.map((step) => JSON.stringify({ ...step, section: undefined }, unwrap));
}

for (const [name, answer] of Object.entries(chapter.variants)) {
  const words = answer.then.flatMap(({ show, note }) => [show, note]).join("\n");
  const faults = Number(/is lost after (\d) fault/.exec(words)?.[1]);
  const args = /highwater sweep (.*)/.exec(words)?.[1].split(" ") ?? [];
  const variant = args[args.indexOf("--variant") + 1];

  test(`${name} has the configuration that its command searches`, () => {
    assert.deepEqual(chapter.cluster, searched.cluster);
    assert.deepEqual(chapter.topics, searched.topics);
    assert.deepEqual(answer.set, searched.variants[variant]?.set);
  });

  test(`${name} plays the plan that its command finds`, { skip }, () => {
    const found = search(args);

    assert.equal(found.fails_with, faults);
    assert.deepEqual(planOf(answer.then), planOf(read(found.counter_examples[0].file).steps));
  });

  if (faults > 1)
    test(`${name} survives all shorter plans`, { skip: skipFullSearch }, () => {
      const found = search([args[0], "--variant", variant, "--max-faults", String(faults - 1)]);
      assert.equal(found.survives, faults - 1);
    });
}
