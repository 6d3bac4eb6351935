/** Tests of topics that are deleted and created again, and of other offsets that are used twice. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterStateAt } from "../src/cluster/from-film.ts";
import type { FilmFact } from "../src/film/format.ts";
import { readFilm } from "../src/film/read.ts";
import { watermarkAt } from "../src/picture/offset-history.ts";
import { isAffected, underReplicatedCurve } from "../src/picture/under-replicated.ts";
import { logAt, logEnd } from "../src/run/logs.ts";
import { countAt, NEVER } from "../src/run/messages.ts";
import { firstReads, positionAt } from "../src/run/reads.ts";
import type { Run } from "../src/run/run.ts";
import { traceMessage } from "../src/run/trace.ts";
import { openCurve, recordRangesAt } from "../src/run/transactions.ts";
import { buildFilm, buildRun, table } from "./film.ts";

const SECOND = 1e6;
const CREATED = { kind: "partition", partition: 0, leader: 1, epoch: 0, isr: [1, 2, 3], elr: [] };
const CREATED_AGAIN: readonly FilmFact[] = [
  { at: 3 * SECOND, kind: "topic", topic: "orders", exists: false },
  { at: 5 * SECOND, kind: "topic", topic: "orders", exists: true },
  { at: 5 * SECOND, ...CREATED },
];

/** Each of the two topics gets one message at offset 0, and `billing` reads at the given seconds. */
function createdAgain(reads: readonly number[]): Run {
  return buildRun({
    facts: CREATED_AGAIN,
    appends: [1, 6].map((at) => [at * SECOND, 0, 0, 0, 0, 0]),
    messages: [1, 6].map((at, number) => [3, number, 0, 0, at * SECOND, at * SECOND + 10, 1]),
    reads: reads.map((at) => [at * SECOND, 4, 0, 0, 0]),
    watermarks: table(["at", "process", "partition", "offset"], [[SECOND, 0, 0, 1]]),
    processing: table(["at", "process", "partition", "offset", "delay", "each"]),
  });
}

const leadersOf = (run: Run) => run.partitions[0].history.map(({ from, value }) => [from / SECOND, value.leader]);
const traceOf = (run: Run, index: number) =>
  traceMessage(run, index).map(({ at, text }) => `${Math.floor(at / SECOND)} ${text}`);

test("a deleted partition has no replicas and no records, and is not under-replicated", () => {
  const run = createdAgain([]);
  assert.deepEqual(leadersOf(run), [
    [0, 1],
    [3, null],
    [5, 1],
  ]);
  assert.equal(logEnd(run.logs[0], 4 * SECOND), 0);
  assert.deepEqual(logAt(run.logs[0], 7 * SECOND), { ranges: [{ first: 0, next: 1, epoch: 0 }], lost: [] });
  assert.equal(watermarkAt(run, run.partitions[0], 1, 7 * SECOND), 0);
  assert.equal(clusterStateAt(run, 7 * SECOND).partitions[0].highWatermark, 0);
  assert.deepEqual([underReplicatedCurve(run).max, isAffected(run.partitions[0])], [0, false]);
});

test("a partition has no leader before it is created", () => {
  const film = buildFilm();
  const facts = [...film.facts.filter(({ kind }) => kind !== "partition"), { at: 4 * SECOND, ...CREATED }];
  assert.deepEqual(leadersOf(readFilm({ ...film, facts })), [
    [0, null],
    [4, 1],
  ]);
});

test("the same offset of a new topic is not a repeated record", () => {
  const repeated = (reads: number[]) => clusterStateAt(createdAgain(reads), 10 * SECOND).groups[0].repeated;
  assert.deepEqual([repeated([2, 7]), repeated([2, 7, 8])], [0, 1]);
});

test("a message is traced in its own topic only", () => {
  const run = createdAgain([7]);
  const written = (at: number, name: string) =>
    [`sends ${name}`, "appends it at offset 0", "has the acknowledgement"].map((text) => `${at} ${text}`);
  assert.deepEqual(traceOf(run, 0), [...written(1, "shop-0"), "3 deletes it with its topic"]);
  assert.deepEqual(traceOf(run, 1), [...written(6, "shop-1"), "7 reads it"]);
  assert.deepEqual([...firstReads(run, ["billing"])], [NEVER, 7 * SECOND]);
});

test("transactions and positions end with their topic", () => {
  const run = buildRun({
    facts: CREATED_AGAIN,
    transactional: table(
      ["at", "process", "partition", "first", "last", "producer"],
      [
        [SECOND, 0, 0, 0, 1, 0],
        [2 * SECOND, 0, 0, 3, 3, 0],
        [6 * SECOND, 0, 0, 0, 1, 0],
      ],
    ),
    markers: [
      [1.5 * SECOND, 0, 0, 2, 1],
      [7 * SECOND, 0, 0, 2, 0],
    ],
    reads: [[2 * SECOND, 4, 0, 0, 1]],
  });
  const stateAt = (seconds: number) => [
    recordRangesAt(run, 0, seconds * SECOND).map(({ verdict }) => verdict),
    countAt(openCurve(run, 0), seconds * SECOND),
    positionAt(run, "billing", 0, seconds * SECOND),
  ];
  assert.deepEqual([2, 4, 6, 7].map(stateAt), [
    [["committed", "open"], 1, 2],
    [[], 0, 0],
    [["open"], 2, 0],
    [["aborted"], 0, 0],
  ]);
});

test("a lost message is not read when another one has taken its offset", () => {
  const run = buildRun({
    facts: [{ at: 3 * SECOND, ...CREATED, leader: 2, epoch: 1, isr: [2] }],
    appends: [
      [SECOND, 0, 0, 0, 0, 0],
      [6 * SECOND, 1, 0, 0, 0, 1],
    ],
    messages: [
      [3, 0, 0, 0, SECOND, SECOND + 10, 4],
      [3, 1, 0, 0, 6 * SECOND, 6 * SECOND + 10, 1],
    ],
    reads: [[7 * SECOND, 4, 0, 0, 0]],
    loss_times: [3 * SECOND],
  });
  assert.equal(traceOf(run, 0).at(-1), "3 does not have it: it is lost");
  assert.deepEqual([...firstReads(run, ["billing"])], [NEVER, 7 * SECOND]);
});
