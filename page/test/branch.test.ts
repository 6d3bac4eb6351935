import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { readFilmText } from "../src/film/read.ts";
import { buildCards } from "../src/lesson/cards.ts";
import { readSavedRun, writeSavedRun } from "../src/lesson/homework.ts";
import type { Run } from "../src/run/run.ts";
import { choicesFor } from "../src/scenario/actions.ts";
import { createBranch, whatIfLabels } from "../src/scenario/branch.ts";
import { formatScenario } from "../src/scenario/format.ts";
import { expandSteps, readScenario, type Scenario, scenarioOf } from "../src/scenario/scenario.ts";
import { buildRun } from "./film.ts";

const loadRun = (lab: string) => readFilmText(gunzipSync(readFileSync(`test/films/${lab}.film.json.gz`)).toString());
const killed = loadRun("kill-broker-1");
const labs = readdirSync("../scenarios/labs").map((name) => readFileSync(`../scenarios/labs/${name}`, "utf8"));

function branch(run: Run, at: number, name: string, word: string): Scenario {
  const choice = choicesFor(run, at, name).find((choice) => choice.word.startsWith(word));
  assert.ok(choice, `${name} ${word}`);
  return createBranch(run, at, choice).scenario;
}

test("step times match the timeline to the microsecond", () => {
  const times = killed.steps.map(({ verb, from, to }) => `${verb} ${from} ${to}`);
  assert.deepEqual(times.slice(0, 6), [
    "wait 0 10000000",
    "expect 10000000 10000000",
    "command 10000000 10009576",
    "kill 10009576 10009576",
    "expect 10009576 15009576",
    "expect 15009576 19293803",
  ]);
});

test("a branch inserts the fault and keeps the times of later steps", () => {
  const { steps, what_if, invariants, finally: end } = branch(killed, 12.5e6, "broker-2", "dies");
  assert.deepEqual(steps.slice(0, 4), scenarioOf(killed.lab).steps.slice(0, 4));
  assert.deepEqual(steps.slice(4), [
    { wait: "2490425us" },
    { kill: "broker-2", label: "what if broker-2 dies" },
    { wait: "6804526us" },
    { start: "broker-1" },
    { wait: "8195474us" },
    { stop: "shop" },
  ]);
  assert.deepEqual(end, { violations: [], restore: true });
  assert.deepEqual([what_if, invariants], [true, scenarioOf(killed.lab).invariants]);
});

test("redirecting a kill also redirects the restart", () => {
  const { steps } = branch(killed, 12.5e6, "broker-2", "dies instead of broker-1");
  assert.deepEqual(steps.slice(3), [
    { kill: "broker-2", label: "what if broker-2 dies instead of broker-1" },
    { wait: "9294951us" },
    { start: "broker-2" },
    { wait: "619296us" },
    { stop: "shop" },
  ]);
  const spared = branch(killed, 12.5e6, "broker-1", "does not die");
  assert.ok(!formatScenario(spared).includes('"start"'), "a running broker is not started");
  assert.deepEqual(whatIfLabels(spared), ["broker-1 does not die"]);
});

test("a branch inside a repeat keeps the remaining iterations", () => {
  const steps = [{ stop: "node" }, { wait: "5s" }, { start: "node" }];
  const text = JSON.stringify({ steps: [{ repeat: { each: ["broker-1", "broker-2"], as: "node", steps } }] });
  const executed = ["broker-1", "broker-2"].flatMap((name, round) => [
    { verb: "stop", from: round * 5e6, to: round * 5e6, held: true, targets: [name] },
    { verb: "wait", from: round * 5e6, to: (round + 1) * 5e6, held: true, targets: [] },
    { verb: "start", from: (round + 1) * 5e6, to: (round + 1) * 5e6, held: true, targets: [name] },
  ]);
  const base = buildRun({ facts: [{ at: 5e6, kind: "process", who: "broker-2", event: "exited" }] });
  const run = { ...base, steps: executed, lab: { ...base.lab, text } };
  const { scenario } = createBranch(run, 6e6, { words: "shop dies", step: { kill: "shop" } });
  assert.deepEqual(
    scenario.steps.map((step) => Object.entries(step)[0].join(" ")),
    [
      "stop broker-1",
      "wait 5s",
      "start broker-1",
      "stop broker-2",
      "wait 1000001us",
      "kill shop",
      "wait 3999999us",
      "start broker-2",
      "wait 11000001us",
    ],
  );
});

test("a branch continues past a failed expectation", () => {
  const steps = [{ wait: "5s" }, { expect: { node: "shop" }, within: "2s" }, { wait: "3s" }, { stop: "shop" }];
  const executed = [
    { verb: "wait", from: 0, to: 5e6, held: true, targets: [] },
    { verb: "expect", from: 5e6, to: 7e6, held: false, targets: [] },
  ];
  const run = { ...buildRun(), steps: executed, lab: { ...buildRun().lab, text: JSON.stringify({ steps }) } };
  const { scenario } = createBranch(run, 5e6, { words: "broker-2 dies", step: { kill: "broker-2" } });
  assert.deepEqual(scenario.steps, [
    { wait: "5s" },
    { kill: "broker-2", label: "what if broker-2 dies" },
    { wait: "15s" },
    { stop: "shop" },
  ]);
});

test("a branch keeps the time that a what-if has given to an unmet expectation", () => {
  const steps = [{ expect: { node: "shop" }, within: "1m" }, { wait: "3s" }];
  const executed = [
    { verb: "expect", from: 0, to: 2e6, held: false, targets: [] },
    { verb: "wait", from: 2e6, to: 5e6, held: true, targets: [] },
  ];
  const run = { ...buildRun(), steps: executed, lab: { ...buildRun().lab, text: JSON.stringify({ steps }) } };
  const { scenario } = createBranch(run, 2e6, { words: "broker-2 dies", step: { kill: "broker-2" } });
  assert.deepEqual(scenario.steps[0], { wait: "2s" });
});

test("a process that is being stopped can only be restarted", () => {
  const events = [
    { at: 5e6, kind: "process", who: "broker-2", event: "stopping" },
    { at: 8e6, kind: "process", who: "broker-2", event: "exited" },
  ];
  const steps = [{ verb: "stop", from: 5e6, to: 8e6, held: true, targets: ["broker-2"] }];
  const run = { ...buildRun({ facts: events }), steps };
  assert.equal(choicesFor(run, 6e6, "broker-2")[0].word, "starts again");
  assert.equal(choicesFor(run, 6e6, "broker-3")[0].word, "dies");
});

test("the effective scenario includes the variant and overrides", () => {
  const text =
    '{"steps": [{"wait": "1s"}, {"kill": "broker-1", "only": "v"}, {"wait": "2s", "not_in": ["v"]}], "variants": {"v": {"set": {"/steps/0/wait": "9s"}}}}';
  const executed = (variant: string | null, settings: string[]) => scenarioOf({ text, variant, settings });
  assert.deepEqual(executed(null, ['/topics={"a/b": 1}']), {
    steps: [{ wait: "1s" }, { wait: "2s" }],
    topics: { "a/b": 1 },
  });
  assert.deepEqual(executed("v", ["/about=x=y"]), { steps: [{ wait: "9s" }, { kill: "broker-1" }], about: "x=y" });
});

test("a setting that is given by its name comes from the changed text", () => {
  const changed = { cluster: { config: { "num.partitions": 3 } }, steps: [{ wait: "1s" }] };
  const lab = { text: "{}", variant: null, settings: ["num.partitions=3"], changedText: JSON.stringify(changed) };
  assert.deepEqual(scenarioOf(lab), changed);
});

test("every lab round-trips, and parses with random comments and trailing commas", () => {
  let seed = 7;
  const random = (bound: number) => {
    seed = (seed * 48271) % 2147483647;
    return seed % bound;
  };
  const fillers = ['// " { \n', '/* ] " // */', "\n", " "];
  for (const text of labs) {
    const lab = JSON.parse(text);
    assert.deepEqual(readScenario(text), lab);
    assert.deepEqual(JSON.parse(formatScenario(lab)), lab);
    assert.ok(expandSteps(lab.steps).length >= lab.steps.length);
    // Insert comments between tokens, and commas before closing brackets.
    const parts = text.match(/"(?:[^"\\]|\\.)*"|[{}[\]:,]|[^\s{}[\]:,"]+/g) ?? [];
    const noisy = parts.map((part, index) => {
      const closes = part === "}" || part === "]";
      const comma = closes && !/^[{[]$/.test(parts[index - 1]) && random(3) === 0 ? "," : "";
      return `${comma}${fillers[random(4)]}${part}`;
    });
    assert.deepEqual(readScenario(noisy.join("")), lab);
  }
});

test("the expectations of a lab are the questions of its lesson", () => {
  const questions = buildCards(killed).filter(({ question }) => question !== null);
  assert.deepEqual(
    questions.map(({ question, right }) => `${question} ${right}`),
    [
      "Who leads purchases-0 in the next 5 s? broker-1",
      "Who leads purchases-0 next? broker-2",
      "How many replicas of purchases-0 are in sync next? 3",
    ],
  );
  const own = {
    ...killed.lab,
    text: killed.lab.text.replace('"note": "Nobody', '"ask": "Who notices?", "note": "Nobody'),
  };
  const card = buildCards({ ...killed, lab: own }).find(({ question }) => question === "Who notices?");
  assert.deepEqual([card?.choices, card?.right], [[], null]);
});

test("asks for the member count of a group with several consumers", () => {
  const questions = buildCards(loadRun("consumer-group-of-two")).filter(({ question }) => question !== null);
  const next = "How many members does billing have next?";
  assert.deepEqual(
    questions.map(({ question, choices, right }) => `${question} ${choices.join("|")} ${right}`),
    [
      `${next} 0|1|2 2`,
      "How many members does billing have in the next 2 s? 0|1|2 2",
      `${next} 0|1|2 1`,
      `${next} 0|1|2 2`,
    ],
  );
});

test("a saved run records seed and digest, and remains a valid scenario", () => {
  const { file, text } = writeSavedRun(killed);
  const read = readSavedRun("week 3.json", text.replaceAll("\n", "\r\n"));
  assert.equal(file, "kill-broker-1-saved.json");
  assert.equal(readSavedRun("week 3.json", text.replace("-saved", "-homework")).name, "kill-broker-1");
  assert.deepEqual([read.name, read.seed, read.digest], ["kill-broker-1", "7", killed.digest]);
  assert.deepEqual(readScenario(text), readScenario(killed.lab.text));
  const resaved = writeSavedRun({ ...killed, lab: { ...killed.lab, text } });
  assert.equal(resaved.text.match(/digest/g)?.length, 1);
  assert.equal(readSavedRun("mine.json", '{"steps": []}').digest, null);
});

test("a branch keeps the name of an intercept", () => {
  const scenario = scenarioOf(killed.lab);
  const hold = { api: "Produce", do: "hold" };
  const steps = [scenario.steps[0], { intercept: hold, as: "late" }, { release: "late" }];
  const instant = (verb: string) => ({ verb, from: 10e6, to: 10e6, held: true, targets: [] });
  const run = {
    ...killed,
    lab: { ...killed.lab, text: JSON.stringify({ ...scenario, steps }) },
    steps: [killed.steps[0], instant("intercept"), instant("release")],
  };
  assert.deepEqual(branch(run, 5e6, "broker-2", "dies").steps.slice(3, 5), [
    { intercept: hold, as: "late" },
    { release: "late" },
  ]);
});
