/**
 * The words that answer the inputs of a session. The last test clicks at random in every chapter, and holds each sentence
 * against the rows of the film. NARRATION_SEEDS sets its number of seeds, and SHOW_NARRATION=1 prints the sentences.
 */

import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { after, test } from "node:test";
import { readFilmText } from "../src/film/read.ts";
import ENGLISH from "../src/labels.json";
import { setWording } from "../src/labels.ts";
import { chapterOf } from "../src/learn/chapter.ts";
import { type Narration, narrateTurn } from "../src/learn/narration.ts";
import { stopsOf } from "../src/learn/stops.ts";
import { type Input, type PromptRule, type Screen, SessionConnection, type Start } from "../src/play/connection.ts";
import { startAt } from "../src/play/starts.ts";
import { PROGRAM, skipWithout } from "./browser.ts";
import { LESSON_FILES, runsOfWatch } from "./lesson-runs.ts";
import { Account, isTrue, sentencesIn } from "./narration-truth.ts";
import { clicksOf, picker } from "./random-clicks.ts";
import { serve } from "./simulator.ts";

const skip = skipWithout("highwater", existsSync(PROGRAM));
const SEEDS = Number(process.env.NARRATION_SEEDS ?? 1);
const CLICKS = 14;
const UNDO: Input = { kind: "back" };
const WAIT: Input = { kind: "wait", ms: 10_000 };

const server = skip ? null : await serve();
after(() => server?.stop());

async function play(body: object): Promise<string> {
  const { origin, hash } = new URL(server?.url ?? "");
  const headers = { Authorization: `Bearer ${hash.replace("#token=", "")}` };
  return (await fetch(`${origin}/v1/play`, { method: "POST", headers, body: JSON.stringify(body) })).text();
}

const SIMPLE = { controllers: 1, assignment: [[1, 2, 3]], minIsr: 1, hasGroup: false };
const SPREAD = {
  ...SIMPLE,
  controllers: 3,
  assignment: [
    [1, 2, 3],
    [2, 3, 1],
    [3, 1, 2],
  ],
  minIsr: 2,
};
const SHAPES = [SIMPLE, SPREAD, { ...SIMPLE, minIsr: 2, hasGroup: true }, { ...SIMPLE, assignment: [[1], [2]] }];

/** Returns a session. `click` returns the words after its last input, and the simulator's response. */
async function open(start: Start, prompts: readonly PromptRule[] = []) {
  const connection = new SessionConnection({ play }, start);
  const session = {
    run: readFilmText((await connection.apply([])).film),
    async click(first: Input, ...more: Input[]): Promise<Narration & Screen> {
      const since = session.run.end;
      const screen = await connection.apply([first], prompts);
      if (screen.film !== "") session.run = readFilmText(screen.film);
      if (more.length > 0) return session.click(more[0], ...more.slice(1));

      const turn = { since, inputs: [first], outcome: screen.outcome };
      return { ...screen, ...narrateTurn(turn, screen.news, session.run.end) };
    },
  };
  return session;
}

/** Returns the start of the tab Type or Check of the chapter with a number. */
function tabOf(number: string, tab: "type" | "check"): Start & { text: string; name: string } {
  const file = `../scenarios/lessons/${readdirSync("../scenarios/lessons").find((it) => it.startsWith(`lesson-${number}`))}`;
  return { seed: "7", text: readFileSync(file, "utf8"), tab, name: basename(file, ".json") };
}

/** Returns a session in which A has been read. */
const sessionOf = (shape: typeof SIMPLE) => open(startOf(shape, 7));

function startOf({ controllers, assignment, minIsr, hasGroup }: typeof SIMPLE, seed: number): Start {
  const reads = hasGroup
    ? { group: "billing", topics: ["orders"] }
    : { partitions: assignment.map((_, number) => `orders-${number}`) };
  const text = JSON.stringify({
    cluster: { brokers: 3, controllers },
    topics: [{ name: "orders", assignment, config: { "min.insync.replicas": minIsr } }],
    clients: {
      shop: { producer: { topic: "orders", count: 0 } },
      billing: { consumer: { ...reads, config: { "auto.offset.reset": "earliest" } } },
    },
    steps: [{ send: "A" }, { expect: { client: "billing", received: 1 }, within: "20s" }, { wait: "1s" }],
  });
  return { seed: String(seed), text };
}

const kill = (id: number): Input => ({ kind: "kill", target: `broker-${id}` });
const start = (id: number): Input => ({ kind: "start", target: `broker-${id}` });
const powerOff = (id: number): Input => ({ kind: "power_loss", target: `broker-${id}` });
const type = (text: string): Input => ({ kind: "lines", text });
const send = (name: string, partition = 0): Input => ({ kind: "send", target: "shop", name, partition });

test("one death makes three partitions wait, for as long as the note says", { skip }, async () => {
  const { click } = await sessionOf(SPREAD);
  assert.equal((await click(kill(1))).headline, "You killed broker-1. orders-0 waits.");

  const { headline, note } = await click(send("D", 0), send("E", 1), send("F", 2));
  assert.equal(headline, "You sent F. All 3 partitions wait.");
  const seconds = Number(
    /E, F and billing wait for broker-1, which stays in the ISR for another (\d) s/.exec(note)?.[1],
  );
  assert.match(note, /^D (and billing )?waits? for a new leader/);
  assert.match((await click({ kind: "wait", ms: (seconds - 1) * 1000 })).note, /for another 1 s/);
  assert.match((await click({ kind: "wait", ms: 2500 })).headline, /broker-2 now leads orders-0/);
});

test("a follower's death names its timer, although no message waits", { skip }, async () => {
  const { click } = await sessionOf(SIMPLE);
  assert.match((await click(kill(3))).note, /the controller gives up on broker-3 in \d s/);
  assert.match((await click({ kind: "next_change" })).headline, /^You waited \d s\. broker-3 has left the ISR/);
});

test("a dead consumer keeps its partition until its session ends", { skip }, async () => {
  const { click } = await sessionOf({ ...SIMPLE, hasGroup: true });
  const { note } = await click({ kind: "kill", target: "billing" }, send("B"), WAIT);
  assert.match(note, /the group gives up on billing in 3\d s\./);
  assert.doesNotMatch(note, /billing waits/);
});

test("a partition without a leader names the broker that it waits for", { skip }, async () => {
  const { click } = await sessionOf(SIMPLE);
  const { note } = await click(kill(1), kill(2), WAIT, kill(3), WAIT, WAIT, start(1), start(2), WAIT);
  assert.match(note, /orders-0 .*for a leader: only broker-3 may lead/);
});

test("the high watermark stays below the minimum ISR, also with acks=1", { skip }, async () => {
  const { click } = await sessionOf({ ...SIMPLE, minIsr: 2 });
  const words = await click(kill(2), kill(3), WAIT, { kind: "acks", target: "shop", acks: "1" }, send("D"));
  assert.equal(words.headline, "You sent D. D is acknowledged.");
  assert.match(words.note, /high watermark of orders-0 cannot move.* has 1, and min.insync.replicas needs 2/);
});

test("a loss comes first and is red, and every word comes from the labels", { skip }, async (context) => {
  context.after(() => setWording());
  const labels = {
    ...Object.fromEntries(Object.keys(ENGLISH).map((key) => [key, "…"])),
    "change.lost": "{names} er tapt.",
  };
  setWording({ language: "nb", labels });

  const { click } = await sessionOf(SIMPLE);
  await click({ kind: "acks", target: "shop", acks: "1" }, { kind: "cut_from_nodes", target: "broker-1" });
  const { headline, note, isBad } = await click(send("B"), send("C"), WAIT);
  assert.match(`${headline} ${note}`, /^… B og C er tapt\.( …)+$/);
  assert.ok(isBad);
});

test("a loss by power is told once, when it is found, although it is dated to the power cut", { skip }, async () => {
  const session = await sessionOf(SIMPLE);
  const inputs = [send("B"), ...[1, 2, 3].map(powerOff), ...[1, 2, 3].map(start), WAIT, WAIT, WAIT, WAIT];
  const told = [];
  for (const input of inputs) {
    const since = session.run.end;
    const { headline, note, isBad } = await session.click(input);
    if (/lost/.test(headline + note))
      told.push({ headline, isBad, isDatedBack: session.run.messages.lostAt[1] < since });
  }

  assert.equal(told.length, 1);
  assert.match(told[0].headline, /A and B are lost\./);
  assert.ok(told[0].isBad && told[0].isDatedBack);
});

test("each flush is a change", { skip }, async () => {
  const { click } = await sessionOf(SIMPLE);
  await click({ kind: "wait", ms: 40_000 }, send("B"));
  const first = await click({ kind: "next_change", disk: true });
  assert.equal(first.headline, "B is now below the high watermark of broker-2 and broker-3.");

  const headlines = [];
  for (;;) {
    const { outcome, headline } = await click({ kind: "next_change", disk: true });
    if (outcome === "unchanged") break;
    headlines.push(headline);
  }
  for (const headline of headlines) assert.match(headline, /B is on disk/);
  assert.match(headlines.at(-1) ?? "", /^You waited \d+ s\. B is on disk\.$/);
});

test("a cut that has made a broker halt is no reason once it is healed", { skip }, async () => {
  const { click } = await sessionOf({ ...SIMPLE, assignment: [[1]] });
  await click({ kind: "cut_from_nodes", target: "controller-101" }, kill(1), WAIT, start(1));
  assert.match((await click({ kind: "wait", ms: 90_000 })).headline, /broker-1 is dead/);

  const { note } = await click({ kind: "heal", target: "controller-101" });
  assert.match(note, /^orders-0 (and billing )?waits? for broker-1, which has the only replica/);
  assert.doesNotMatch(note, /is cut/);
});

test("with unclean elections, any replica may lead, even while no node runs", { skip }, async () => {
  const { click } = await open(tabOf("21", "check"));
  const anyReplica = /orders-0 waits for a leader: any replica may lead/;
  assert.match((await click(kill(2), WAIT, send("B"), kill(1), WAIT)).note, anyReplica);
  assert.match((await click({ kind: "kill", target: "controller-101" })).note, anyReplica);

  const { headline, note } = await click(UNDO, start(2), WAIT);
  assert.match(`${headline} ${note}`, /B is lost\..* broker-2 now leads orders-0\./);
});

test("with unclean elections, a replica outside the ISR will replace a dead leader", { skip }, async () => {
  const { click } = await open(tabOf("21", "check"));
  await click({ kind: "cut", target: "broker-1", other: "broker-2" }, { kind: "wait", ms: 50_000 });
  assert.match((await click(kill(1))).note, /orders-0 waits for a new leader: broker-1 times out/);
});

test("Undo says whether it has undone something, and what it takes back is news again", { skip }, async () => {
  const { click } = await sessionOf(SIMPLE);
  const first = await click(send("B"));
  assert.equal((await click(UNDO)).headline, "You undid your last step.");
  assert.equal((await click(UNDO)).headline, "Nothing is left to undo.");
  assert.equal((await click(UNDO)).headline, "Nothing is left to undo.");
  assert.deepEqual((await click(send("B"))).news, first.news);
  assert.equal((await click(type("back"))).headline, "You undid your last step.");
});

test("an election and a change of the ISR are told although the same input undoes them", { skip }, async () => {
  const { click } = await sessionOf(SIMPLE);
  const restart = (id: number) => `docker kill broker-${id}; sleep 12; docker start broker-${id}; sleep 10`;
  const { headline, note } = await click(type([1, 2, 2].map(restart).join("; ")));
  assert.deepEqual(
    sentencesIn(`${headline} ${note}`).filter((sentence) => /ISR|le(ads|d) /.test(sentence)),
    [
      "broker-1 now leads orders-0.",
      "broker-2 led orders-0 for a while.",
      "broker-1 was out of the ISR of orders-0 for a while.",
      "broker-2 was out of the ISR of orders-0 for a while. That happened 2 times.",
    ],
  );
});

test("a refused click and the clock continue the turn, and a failed command says so", { skip }, async () => {
  const { click } = await sessionOf(SIMPLE);
  const { news } = await click(send("B"));
  const refused = await click(start(1));
  assert.deepEqual([refused.outcome, refused.news], ["refused", news]);
  assert.match(refused.error ?? "", /broker-1/);
  assert.deepEqual((await click({ kind: "pass", ms: 100 })).news.changes[0], news.changes[0]);

  const form = await click({ kind: "min_isr", topic: "refunds", min_isr: 2 });
  assert.equal(form.headline, "The command has failed.");
  assert.match(form.error ?? "", /^Error/);
  assert.equal((await click(type("docker kill broker-9; sleep 1"))).headline, "The command has failed.");
  assert.equal((await click(type("echo a | grep b"))).headline, "You ran a command.");
});

test("a prompt is answered by success, or by printing what it says", { skip }, async () => {
  const tab = tabOf("01", "type");
  const prompts = chapterOf(tab).type ?? [];
  const { click } = await open(tab, prompts);
  const answers = async (text: string) => (await click(type(text))).answered;

  assert.deepEqual(await answers(prompts[0].type), [0]);
  assert.deepEqual(await answers("kafka-topics --describe --bootstrap-server broker-3:9092"), [0]);
  assert.deepEqual(await answers("true Leader: 1"), [], "the echo of a line is no output");
  assert.deepEqual(await answers("true\ntrue Leader: 1"), [], "the echo of a sheet is no output");

  // The console producer exits with 0 after its timeout.
  await click(kill(2));
  const failed = await click(type(prompts[1].type));
  assert.match(failed.output, /TimeoutException/);
  assert.deepEqual([failed.outcome, failed.answered], ["failed", []]);
  await click(start(2), WAIT);
  assert.deepEqual(await answers(prompts[1].type), [1]);

  assert.deepEqual(await answers(prompts[3].type), [3]);
  assert.deepEqual(await answers(prompts[3].type), [], "broker-3 is dead already");
  assert.deepEqual(await answers(prompts[4].type), [4], "this prompt is meant to fail");
});

/** Returns a start in the Try and one in the Check of each chapter, as far as it has them, and some other clusters. */
function startsOf(seed: number): [string, Start][] {
  const pick = picker(seed);
  const watched = runsOfWatch(seed);
  const ofChapters = LESSON_FILES.flatMap((file): [string, Start][] => {
    const name = basename(file, ".json");
    const text = readFileSync(file, "utf8");
    const runs = watched.filter(({ lab }) => lab.name === name);
    const origin = runs.length > 0 && chapterOf({ name, text }).try !== null ? [pick(runs)] : [];
    const hasGoals = JSON.parse(text).chapter?.check?.goals !== undefined;
    return [
      ...origin.map((run): [string, Start] => [`${name}, Try`, startAt(run, pick(stopsOf(run)).at)]),
      ...(hasGoals ? [[`${name}, Check`, { seed: String(seed), text, tab: "check", name }] as [string, Start]] : []),
    ];
  });
  return [...ofChapters, ...SHAPES.map((shape, index): [string, Start] => [`shape ${index}`, startOf(shape, seed)])];
}

/** Returns a line for each loss. A run with many messages has one for each producer, with its total. */
function lossesOf(account: Account, hasCounts: boolean): string[] {
  const lost = account.withFate("lost");
  if (!hasCounts) return lost.map((row) => `${account.nameOfMessage(row)} is lost`);
  const producers = new Set(lost.map(({ process }) => account.film.processes[process]));
  return [...producers].map((name) => `${name} has lost ${account.total(name, "lost")}`);
}

/** Plays one session, and returns what was wrong with its words. `seen` collects the lines of all that has happened. */
async function playAtRandom(start: Start, pick: ReturnType<typeof picker>, seen: string[]): Promise<string[]> {
  const session = await open(start);
  const wrong: string[] = [];
  let before = new Account(session.run.film);
  let knownLosses = new Set([...lossesOf(before, false), ...lossesOf(before, true)]);

  for (let click = 1; click <= CLICKS; click++) {
    const node = pick(session.run.nodes).name;
    const restart = type(`docker kill ${node}; sleep 12; docker start ${node}; sleep 10`);
    const input = pick(
      pick([...clicksOf(session.run, start), [restart, { kind: "power_loss", target: node } as Input]]),
    );
    const { headline, note, outcome, isBad } = await session.click(input);
    if (outcome === "refused") continue;
    if (process.env.SHOW_NARRATION) console.log(`${JSON.stringify(input)} ${headline} / ${note}`);

    const now = new Account(session.run.film);
    const sentences = sentencesIn(`${headline} ${note}`);
    const object = (text: string) => wrong.push(`click ${click}, ${JSON.stringify(input)}: ${text}`);
    for (const sentence of sentences) if (!isTrue(sentence, before, now)) object(`untrue: ${sentence}`);
    if (headline.startsWith("You undid") !== (input.kind === "back" && now.film.end < before.film.end))
      object(headline);

    // What an Undo takes back may happen again.
    const hasCounts = now.messages.length > 26;
    if (outcome === "undone") knownLosses = new Set(lossesOf(now, hasCounts));
    const losses = lossesOf(now, hasCounts).filter((loss) => !knownLosses.has(loss));
    const happened = [...now.changes().slice(before.changes().length), ...losses].sort();
    const told = sentences.flatMap((sentence) => now.reportedIn(sentence));
    // A controller that resumes is active again without an election.
    const news = told.filter((line) => !line.endsWith("is elected") || happened.includes(line)).sort();
    if (news.join() !== happened.join()) object(`told [${news}], but [${happened}] has happened`);
    if (isBad !== losses.length > 0) object(`the colour of: ${headline}`);

    const isExplained = (name: string) =>
      sentencesIn(note).some((it) => / wait|cannot/.test(it) && (it.split(/[ ,]/).includes(name) || / more /.test(it)));
    const waiting = hasCounts ? [] : now.withFate("open").map((row) => now.nameOfMessage(row));
    for (const name of waiting) if (!isExplained(name)) object(`${name} has no reason`);

    for (const loss of [...lossesOf(now, false), ...lossesOf(now, true)]) knownLosses.add(loss);
    seen.push(...happened, ...waiting.map((name) => `${name} waits`));
    before = now;
  }
  return wrong;
}

test("in every chapter, each sentence is true, and each loss, election and change of an ISR is told once", {
  skip,
}, async () => {
  const wrong: string[] = [];
  const seen: string[] = [];
  for (let seed = 1; seed <= SEEDS; seed++) {
    for (const [index, [name, start]] of startsOf(seed).entries()) {
      const objections = await playAtRandom(start, picker(1000 * seed + index), seen);
      wrong.push(...objections.map((it) => `seed ${seed}, ${name}, ${it}`));
    }
  }

  assert.deepEqual(wrong, []);
  for (const kind of ["lost", "leads", "leaves", "joins", "elected", "waits"])
    assert.ok(
      seen.some((line) => line.includes(kind)),
      `no session has had "${kind}"`,
    );
});
