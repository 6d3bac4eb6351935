/**
 * Clicks at random in clusters of several shapes, and holds each sentence of Try against the rows of the session's film.
 * NARRATION_SEQUENCES sets the number of sequences, and SHOW_NARRATION=1 prints the sentences.
 */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { after, test } from "node:test";
import { readFilmText } from "../src/film/read.ts";
import ENGLISH from "../src/labels.json";
import { setWording } from "../src/labels.ts";
import { narrate } from "../src/learn/narration.ts";
import { type Input, SessionConnection } from "../src/play/connection.ts";
import type { Run } from "../src/run/run.ts";
import { PROGRAM, skipWithout } from "./browser.ts";
import { Truth } from "./lesson-truth.ts";
import { serve } from "./simulator.ts";

const skip = skipWithout("highwater", existsSync(PROGRAM));
const SEQUENCES = Number(process.env.NARRATION_SEQUENCES ?? 8);
const CLICKS = 12;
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

/** Returns a session in which A has been read. `click` returns the words after its last input. */
async function sessionOf({ controllers, assignment, minIsr, hasGroup }: typeof SIMPLE, seed = 7) {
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
  const connection = new SessionConnection({ play }, { seed: String(seed), text });

  const session = {
    run: readFilmText((await connection.apply([])).film),
    async click(...inputs: Input[]) {
      let since = 0;
      for (const input of inputs) {
        since = session.run.end;
        session.run = readFilmText((await connection.apply([input])).film);
      }
      return narrate(session.run, since, inputs.slice(-1));
    },
  };
  return session;
}

const kill = (id: number): Input => ({ kind: "kill", target: `broker-${id}` });
const start = (id: number): Input => ({ kind: "start", target: `broker-${id}` });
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

/** Returns a function that picks items, in an order that depends on the seed alone (Lehmer's generator). */
function picker(seed: number): <T>(items: readonly T[]) => T {
  let state = 1 + ((seed * 1_103_515_245) % 2_147_483_646);
  return (items) => {
    state = (state * 48_271) % 2_147_483_647;
    return items[state % items.length];
  };
}

function randomInput({ film, end, messages }: Run, pick: ReturnType<typeof picker>): Input {
  const { name: target, roles } = pick(film.nodes);
  const isHeld = film.holds?.some(({ process, until }) => process === target && until === null);
  const isCut = film.links?.some(({ from, until }) => from.includes(target) && until === null);
  const faults: Input[] = [
    { kind: "kill", target },
    { kind: pick(["pause", "stop", "power_loss"] as const), target },
    { kind: isCut ? "heal" : "cut_from_nodes", target },
  ];
  if (roles.includes("broker")) faults.push({ kind: isHeld ? "release" : "hold", target, api: "Fetch" });

  const state = new Truth(film).processState(target, end);
  const repair: Input = { kind: state === "paused" ? "resume" : "start", target };
  const onNode = state === "paused" || state === "down" ? repair : pick(faults);
  const letter = send("ABCDEFGHIJKLMN"[messages.sent.length], pick([...film.partitions.keys()]));
  const acks: Input = { kind: "acks", target: "shop", acks: pick(["0", "1", "all", "all"]) };
  return pick<Input>([onNode, onNode, onNode, onNode, letter, letter, letter, acks, WAIT, { kind: "next_change" }]);
}

/** Returns the sentences that the film contradicts, and the waiting messages that have no reason. */
function objections({ film, end }: Run, headline: string, note: string): string[] {
  const truth = new Truth(film);
  const idOf = (name: string) => film.nodes.find((node) => node.name === name)?.id ?? -1;
  const runs = (name: string) => truth.processState(name, end) === "running";
  const waiting = truth.waitingAt(end);
  const isImpaired = (name: string) =>
    !runs(name) ||
    (film.holds ?? []).some(({ process }) => process === name) ||
    (film.links ?? []).some(({ from, to }) => [...from, ...to].includes(name)) ||
    film.facts.some(({ who, state }) => who === name && (state === "down" || state === "paused"));

  // Each claim is about the state of the partition of every message and partition that its sentence names.
  type Claim = (state: ReturnType<Truth["stateOf"]>, ...groups: string[]) => boolean;
  const claims: [RegExp, Claim][] = [
    [/(\S+) now leads/, ({ leader }, name) => leader === idOf(name)],
    [/ha(?:s|ve) no leader|for a leader:/, ({ leader }) => leader < 0],
    [/only (\S+) may lead/, ({ elr }, name) => elr.length === 0 || elr.includes(idOf(name))],
    [
      /(?:for a new leader:|in place of|for the leader) ([\w-]+)/,
      ({ leader }, name) => leader === idOf(name) && isImpaired(name),
    ],
    [
      /for (\S+), which stays in the ISR/,
      ({ isr, leader }, name) => isr.includes(idOf(name)) && leader !== idOf(name) && isImpaired(name),
    ],
    [/for (\S+), which has the only/, ({ replicas }, name) => replicas.join() === String(idOf(name))],
    [/has (\d), and min\S+ needs (\d)/, ({ isr }, has, needs) => isr.length === Number(has) && has < needs],
  ];

  const isTrue = (sentence: string) => {
    const words = sentence.split(/[ ,.:]+/);
    const letters = words.filter((word, index) => /^[A-Z]$/.test(word) && !/^(link|request)$/.test(words[index + 1]));
    const nodes = words.filter((word) => idOf(word) >= 0);
    const states = [...film.partitions.keys()].map((index) => truth.stateOf(index, end));
    if (/ lost\.$/.test(sentence)) return letters.every((name) => truth.isLost(name, end));
    if (/ acknowledged\.$/.test(sentence)) return letters.every((name) => !waiting.has(name));
    if (/ left the ISR\.$/.test(sentence))
      return nodes.every((name) => states.every(({ isr }) => !isr.includes(idOf(name))));
    if (/ (down|paused)\.$/.test(sentence)) return !nodes.some(runs);
    if (/ waits?\b/.test(sentence) && !letters.every((name) => waiting.has(name))) return false;

    const named = states.filter(
      (_, index) =>
        words.includes(`orders-${film.partitions[index].partition}`) ||
        letters.some((name) => waiting.get(name) === index),
    );
    return claims.every(([pattern, holds]) => {
      const match = pattern.exec(sentence);
      return match === null || named.every((state) => holds(state, ...match.slice(1)));
    });
  };

  const reasons = note.split(/(?<=\.) /).filter((sentence) => / (waits? (for|until|behind)|cannot) /.test(sentence));
  const isExplained = (name: string) =>
    reasons.some((it) => it.split(/[ ,]/).includes(name) || /and \d+ more/.test(it));
  return [
    ...`${headline} ${note}`.split(/(?<=\.) /).filter((sentence) => sentence.includes("{") || !isTrue(sentence)),
    ...[...waiting.keys()].filter((name) => !isExplained(name)).map((name) => `${name} has no reason`),
  ];
}

test("after random clicks, every waiting message has a reason, and the film bears the words out", {
  skip,
}, async () => {
  const wrong: string[] = [];
  let waited = 0;

  for (let seed = 1; seed <= SEQUENCES; seed++) {
    const session = await sessionOf(SHAPES[seed % SHAPES.length], seed);
    const pick = picker(seed);
    for (let click = 1; click <= CLICKS; click++) {
      const { headline, note } = await session.click(randomInput(session.run, pick));
      const { film, end } = session.run;
      if (process.env.SHOW_NARRATION) console.log(`${seed}.${click} ${headline} / ${note}`);

      const causes = film.waits
        ?.filter(({ kind }) => kind === "message")
        .map((it) => it.causes.map(({ kind }) => kind));
      wrong.push(
        ...objections(session.run, headline, note).map((it) => `${seed}.${click} ${it} (${causes?.join("; ")})`),
      );
      waited += new Truth(film).waitingAt(end).size;
    }
  }
  assert.deepEqual(wrong, []);
  assert.ok(waited > SEQUENCES, "too few messages have waited");
});
