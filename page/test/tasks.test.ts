/**
 * Feeds the inputs in test/chapters to the simulator, without a browser: the claims of Try, the prompts of Type, and the
 * attempts at Check. CHAPTER selects chapters by a part of their name, and SEED replaces the course's seed.
 */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { after, test } from "node:test";
import { lostNames, pictureAt } from "../src/cluster/picture.ts";
import { readFilmText } from "../src/film/read.ts";
import { chapterOf } from "../src/learn/chapter.ts";
import { stopsOf } from "../src/learn/stops.ts";
import { type Input, SessionConnection, type Start } from "../src/play/connection.ts";
import { handInFile, type Marks } from "../src/play/marks.ts";
import { startAt } from "../src/play/starts.ts";
import type { Run } from "../src/run/run.ts";
import { readScenario } from "../src/scenario/scenario.ts";
import { PROGRAM, scenarioFile, skipWithout } from "./browser.ts";
import { gradeText } from "./grade.ts";
import { LESSON_FILES, runOf } from "./lesson-runs.ts";
import { type Claim, proofOf } from "./proofs.ts";
import { runnerOf, serve } from "./simulator.ts";

interface ChapterTabs {
  readonly type?: { readonly prompts?: readonly { readonly type?: string }[] };
  readonly check?: { readonly goals?: object };
}

const SEED = process.env.SEED ?? "7";
const skip = skipWithout("highwater", existsSync(PROGRAM));
const server = skip ? null : await serve();
after(() => server?.stop());

const { play } = runnerOf(server);

const startOf = (file: string, tab: Start["tab"]): Start => ({
  seed: SEED,
  text: readFileSync(file, "utf8"),
  tab,
  name: basename(file, ".json"),
});

/** Returns what the picture shows at the end of a session, under the keys of a claim's `then`. */
function outcomeOf(session: Run): Record<string, string[] | Record<string, unknown>> {
  const state = pictureAt(session, session.end);
  const sent = (shelf: "acknowledged" | "waiting" | "failed") =>
    state.producers.flatMap(({ letters }) => letters?.[shelf] ?? []).map(({ letter }) => letter.name);
  return {
    lost: lostNames(state),
    acknowledged: sent("acknowledged"),
    waiting: sent("waiting"),
    failed: sent("failed"),
    read: state.consumers.flatMap(({ letters }) => letters?.processed ?? []).map(({ letter }) => letter.name),
    leader: Object.fromEntries(state.partitions.map(({ name, leader }) => [name, leader])),
    isr: Object.fromEntries(state.partitions.map(({ name, isr }) => [name, [...isr].sort()])),
  };
}

async function assertClaim(file: string, { variant, stop, inputs, then }: Claim): Promise<void> {
  const run = runOf(file, "--seed", SEED, ...(variant === null ? [] : ["--variant", variant]));
  const at = stopsOf(run).find(({ headline }) => headline === stop)?.at;
  assert.ok(at !== undefined, `There is no stop "${stop}".`);

  const session = new SessionConnection({ play }, startAt(run, at));
  const { film, output } = await session.apply(inputs);
  assert.doesNotMatch(output, /^error: /m);

  const outcome = outcomeOf(readFilmText(film));
  for (const [key, wanted] of Object.entries(then)) {
    const found = outcome[key];
    const story = `Expected ${key} ${JSON.stringify(wanted)}, found ${JSON.stringify(outcome)} after\n${output}`;
    if (Array.isArray(found)) assert.deepEqual([...found].sort(), Object.values(wanted).sort(), story);
    else assert.deepEqual(found, { ...found, ...wanted }, story);
  }
}

/** Asks for the ticks after each input, as the page does, and holds the last ones against `grade`. */
async function assertAttempt(file: string, inputs: readonly Input[], isSolution: boolean): Promise<Marks> {
  const session = new SessionConnection({ play }, startOf(file, "check"));
  let marks = await session.mark();
  let story = "";
  for (const input of inputs) {
    assert.ok(
      !(isSolution && marks.dead_end) || input.kind === "back",
      `A solution leads through no dead end.\n${story}`,
    );
    const { output, film } = await session.apply([input]);
    marks = await session.mark();
    const ticks = marks.goals.map(({ reached }) => (reached ? "✓" : "○")).join("");
    story += `${output}    ${ticks} ${film === "" ? "" : JSON.stringify(outcomeOf(readFilmText(film)))}\n`;
  }

  const { attempt, ...ticks } = marks;
  story += JSON.stringify(ticks);
  assert.deepEqual([marks.solved, marks.failed], [isSolution, null], story);

  const table = gradeText(handInFile("Åse", [attempt]).text, file);
  const reached = marks.goals.filter(({ reached }) => reached).length;
  assert.match(table, new RegExp(`${attempt.task} +${isSolution ? "solved" : `not solved +${reached} of`}`));
  return marks;
}

const WAIT: Input = { kind: "wait", ms: 60_000 };
const send = (name: string): Input => ({ kind: "send", target: "shop", name });
/** What a student may do before reading the task. */
const FIRST_MOVES: Record<string, Input[]> = {
  "a message": [send("X")],
  "two messages": [send("X"), send("Y")],
  "a minute": [WAIT],
  "a message and a minute": [send("X"), WAIT],
};

async function pictureOfStart(start: Start) {
  const run = readFilmText((await new SessionConnection({ play }, start).apply([])).film);
  return pictureAt(run, run.end);
}

for (const file of LESSON_FILES) {
  const name = basename(file, ".json");
  const tabs = (readScenario(readFileSync(file, "utf8")).chapter ?? {}) as ChapterTabs;
  const proof = proofOf(name);

  for (const claim of proof.claims) test(`${name}, Try: ${claim.says}`, { skip }, () => assertClaim(file, claim));

  const chapter = chapterOf({ name, text: readFileSync(file, "utf8") });
  const written = chapter.try;
  if (written?.show) {
    test(`${name}, Try: its words are borne out from its own start, a healthy cluster`, { skip }, async () => {
      const run = runOf(file, "--seed", SEED);
      const start = stopsOf(run).find(({ headline }) => headline === written.from) ?? stopsOf(run)[0];
      const quoting = proof.claims.filter(({ says }) => `${written.show} ${written.note}`.includes(says));
      assert.deepEqual(
        new Set(quoting.map(({ variant, stop }) => `${variant} ${stop}`)),
        new Set([`null ${start.headline}`]),
      );

      const { nodes, partitions } = await pictureOfStart(startAt(run, start.at));
      assert.deepEqual(new Set(nodes.map(({ status }) => status)), new Set(["running"]));
      assert.ok(partitions.every(({ isr, replicas }) => isr.length === replicas.length));
    });
  }

  // `highwater learn` checks their `prints`.
  if (tabs.type !== undefined) {
    test(`${name}, Type: the shell takes each prompt, and the picture follows`, { skip }, async () => {
      const session = new SessionConnection({ play }, startOf(file, "type"));
      for (const text of (tabs.type?.prompts ?? []).flatMap(({ type }) => type ?? [])) {
        const { output, film } = await session.apply([{ kind: "lines", text }]);
        assert.doesNotMatch(output, /command not found|not supported|changes nothing now|^error: /m);
        const run = readFilmText(film);
        assert.notEqual(pictureAt(run, run.end).nodes.length, 0);
      }
    });
  }

  // attack.browser.ts solves the Checks with a form.
  if (tabs.check?.goals === undefined) continue;
  test(`${name}, Check: unsolved if untouched`, { skip }, async () => {
    const { invariants } = await assertAttempt(file, [], false);
    assert.deepEqual(
      invariants.filter(({ holds }) => !holds),
      [],
    );
    assert.notEqual(proof.wrong.length, 0, "A task needs a wrong attempt.");
  });
  test(`${name}, Check: solved by its solution`, { skip }, async () => {
    await assertAttempt(file, proof.solution, true);
  });
  for (const [moves, inputs] of Object.entries(FIRST_MOVES).slice(process.env.HIGHWATER_LONG ? 0 : -1)) {
    const sends = inputs.some(({ kind }) => kind === "send");
    // The producer of this chapter sends by itself, so there is no button Send.
    if (sends && !chapter.text.includes('"count": 0')) continue;
    test(`${name}, Check: still solved after ${moves}`, { skip }, async () => {
      await assertAttempt(file, [...inputs, ...((sends && proof.afterSending) || []), ...proof.solution], true);
    });
  }
  for (const [index, inputs] of proof.wrong.entries()) {
    test(`${name}, Check: unsolved after wrong attempt ${index + 1}`, { skip }, async () => {
      if (!(await assertAttempt(file, inputs, false)).dead_end) return;

      const session = new SessionConnection({ play }, startOf(file, "check"));
      await session.apply([...inputs, ...proof.solution, WAIT]);
      const { solved, dead_end } = await session.mark();
      assert.deepEqual({ solved, dead_end }, { solved: false, dead_end: true }, "A dead end stays one.");
    });
  }
}

const CHALLENGE = "../scenarios/challenges/challenge-1-lose-with-acks-1.json";
const LOSS: readonly Input[] = [
  { kind: "acks", target: "shop", acks: "1" },
  { kind: "cut_from_nodes", target: "broker-1" },
  { kind: "send", target: "shop", name: "B" },
  { kind: "wait", ms: 20_000 },
];
const typed = (text: string): Input => ({ kind: "lines", text });

test("the rules hold in the terminal too, and Undo takes a forbidden step back", { skip }, async () => {
  const kill = typed("docker kill broker-1");
  const { forbidden } = await assertAttempt(CHALLENGE, [...LOSS, kill], false);
  assert.deepEqual(forbidden, { kind: "step", step: "kill broker-1", control: "kill" });
  await assertAttempt(CHALLENGE, [...LOSS, kill, { kind: "back" }], true);
  await assertAttempt(CHALLENGE, [...LOSS, { kind: "back" }], false);

  const replaced = await assertAttempt(
    CHALLENGE,
    [...LOSS, typed("docker compose down -v"), typed("docker compose up -d")],
    false,
  );
  assert.notEqual(replaced.forbidden, null);
});

test("the shell's grade and a saved session agree with the ticks", { skip }, async () => {
  const session = new SessionConnection({ play }, startOf(CHALLENGE, "check"));
  assert.match((await session.apply([typed("grade")])).output, /: not solved yet, 0 of 1/);
  assert.match((await session.apply([...LOSS, typed("status"), typed("grade")])).output, /: solved, 1 of 1/);
  assert.match(gradeText((await session.scenario()).text, CHALLENGE), /: solved, 1 of 1/);
});

test("clicks and typed commands count the same faults, and no repair is one", { skip }, async () => {
  const file = "../scenarios/lessons/lesson-21-how-many-faults.json";
  const isolate = (target: string): Input => ({ kind: "isolate", target });
  const heal = (target: string): Input => ({ kind: "heal", target });
  const cases: [number, Input[]][] = [
    [1, [isolate("broker-2"), typed("sleep 1"), heal("broker-2"), heal("broker-2")]],
    [1, [typed("docker kill broker-2; sleep 1; docker start broker-2")]],
    // To heal broker-1, the shell cuts broker-2 off again.
    [2, [isolate("broker-1"), typed("sleep 1"), isolate("broker-2"), typed("sleep 1"), heal("broker-1")]],
    [2, [typed("isolate broker-1; sleep 1; isolate broker-2; sleep 1; heal broker-1; sleep 1; heal broker-2")]],
    [3, [typed("for i in 1 2 3; do isolate broker-2; sleep 1; heal broker-2; sleep 1; done")]],
  ];
  for (const [faults, inputs] of cases) {
    assert.equal((await assertAttempt(file, inputs, false)).faults, faults, JSON.stringify(inputs));
  }
});

/** Returns the path of a chapter with these goals, in whose set-up A is sent. */
function chapterWith(goals: object[]): string {
  const { cluster, topics, clients } = readScenario(readFileSync("../scenarios/lessons/lesson-01-log.json", "utf8"));
  const check = { show: "Count.", steps: [{ send: "A" }, { wait: "1s" }], goals };
  return scenarioFile({ cluster, topics, clients, steps: [], chapter: { check } });
}

const messages = (count: number) => [..."BCDE"].slice(0, count).map(send);
const crash = (target: string): Input => ({ kind: "kill", target });
const DOWN = { node: "broker-3", state: "down" };

test("a relative goal counts from the goal before it", { skip }, async () => {
  const file = chapterWith([
    { label: "one more", relative: true, expect: { client: "shop", acked: 1 } },
    { label: "down", expect: DOWN },
    { label: "two more", relative: true, expect: { client: "shop", sent: 2 } },
  ]);
  const reached = async (inputs: Input[]) =>
    (await assertAttempt(file, inputs, false)).goals.filter((goal) => goal.reached).length;

  assert.equal(await reached([WAIT]), 0);
  assert.equal(await reached([...messages(3), crash("broker-3"), send("X")]), 2);
  await assertAttempt(file, [...messages(3), crash("broker-3"), send("X"), send("Y")], true);
});

test("a goal is out of reach once a count is above all that it accepts", { skip }, async () => {
  const cases: [accepted: unknown, lastPossible: number][] = [
    [2, 2],
    [{ at_least: 2, at_most: 3 }, 3],
    [{ not: { at_least: 3 } }, 2],
    [{ at_most: 3, not: 3 }, 2],
    [{ not: 2 }, Infinity],
    [{ at_least: 9 }, Infinity],
  ];
  for (const [sent, lastPossible] of cases) {
    const file = chapterWith([
      { label: "down", expect: DOWN },
      { label: "count", expect: { client: "shop", sent } },
    ]);
    const session = new SessionConnection({ play }, startOf(file, "check"));
    for (const [index, input] of messages(3).entries()) {
      await session.apply([input]);
      const { dead_end, goals } = await session.mark();
      const isPassed = index + 2 > lastPossible;
      assert.deepEqual([dead_end, goals[1].out_of_reach], [isPassed, isPassed], `${JSON.stringify(sent)}, ${index}`);
    }
  }
});

test("a loss is a dead end only when no replica has the message", { skip }, async () => {
  const file = chapterWith([{ label: "all kept", expect: [DOWN, { client: "shop", lost: 0 }] }]);
  const cut: Input = { kind: "cut_from_nodes", target: "broker-1" };
  const loss: Input[] = [{ kind: "acks", target: "shop", acks: "1" }, cut, send("B"), WAIT];
  assert.equal((await assertAttempt(file, loss, false)).dead_end, false);

  const healed: Input[] = [...loss, { kind: "heal", target: "broker-1" }, WAIT];
  assert.equal((await assertAttempt(file, healed, false)).dead_end, true);
  // This has the name of the lost message, but is another.
  assert.equal((await assertAttempt(file, [...healed, send("B"), WAIT], false)).goals[0].out_of_reach, true);
});
