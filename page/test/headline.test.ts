/** Tests of headline priorities: losses, violations and queues. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { headlineOf } from "../src/run/headline.ts";
import { replicaLabel, replicaStates } from "../src/run/replica-state.ts";
import { spanAt } from "../src/run/spans.ts";
import { initialTime } from "../src/run/subject.ts";
import { buildRun } from "./film.ts";

const LOGS = { kind: "logs", partition: 0 } as const;
const ISR = { kind: "isr", partition: 0 } as const;
/** shop sends fifty messages at once and gets the responses three seconds later. */
const QUEUE = Array.from({ length: 50 }, (_, number) => [3, number, 0, number, 1e6, 4e6, 1]);

const VIOLATION = {
  name: "duplicate",
  subject: "orders-0",
  at_seconds: 2,
  promised: false,
  reason: "",
  explanation: "shop-3 is in the log twice. The second time at offset 9.",
  count: 1,
};

test("messages count as lost when the leader truncates them", () => {
  const run = buildRun({
    appends: [[1e6, 0, 0, 0, 9, 0]],
    ends: [[6e6, 0, 0, 5]],
    messages: [
      [3, 0, 0, 2, 0.9e6, 1.1e6, 1],
      [3, 1, 0, 7, 0.9e6, 1.1e6, 4],
    ],
  });
  assert.equal(initialTime(run, LOGS), 6e6);
  assert.equal(headlineOf(run, LOGS, 5.9e6).warning, "");
  assert.equal(headlineOf(run, LOGS, 6e6).warning, "1 acknowledged message is gone.");
});

test("a long queue is reported unless there is a violation", () => {
  const clean = buildRun({ messages: QUEUE });
  assert.deepEqual(
    [0.5e6, 3e6, 5e6].map((at) => headlineOf(clean, ISR, at).warning),
    ["", "50 messages wait.", ""],
  );
  const found = buildRun({ messages: QUEUE, violations: [VIOLATION] });
  const { warning, detail } = headlineOf(found, ISR, 3e6);
  assert.equal(warning, "A checker finds duplicate.");
  assert.equal(detail, "shop-3 is in the log twice. The second time at offset 9.");
});

test("a partition without changes reports its share of the messages", () => {
  const partitions = [0, 1].map((partition) => ({ topic: "orders", partition, replicas: [1, 2, 3] }));
  const messages = [0, 0, 1].map((partition, number) => [3, number, partition, number, 1e6, 1.1e6, 1]);
  assert.match(headlineOf(buildRun({ partitions, messages }), ISR, 5e6).detail, /orders-0 got 2 of 3 messages\.$/);
  assert.match(
    headlineOf(buildRun({ partitions, messages: messages.slice(0, 2) }), ISR, 5e6).detail,
    /got all 2 messages/,
  );
});

test("a consumer that reads from a follower is named", () => {
  const frames = [
    [1e6, 500, 0, 4, 1, 1, 90],
    [2e6, 500, 2, 4, 1, 1, 4000],
  ];
  const run = buildRun({ frames, reads: [[2.1e6, 4, 0, 0, 9]] });
  assert.match(headlineOf(run, ISR, 3e6).detail, / billing reads from broker-3, a follower\.$/);
  assert.doesNotMatch(headlineOf(run, ISR, 1e6).detail, /follower/);
});

test("a new replica is catching up, and not out", () => {
  const change = { kind: "partition", partition: 0, leader: 1, epoch: 0, elr: [] };
  const run = buildRun({
    facts: [
      { ...change, at: 2e6, replicas: [1, 2, 3, 4], isr: [1, 2, 3], reason: "Reassignment" },
      { ...change, at: 4e6, replicas: [1, 2, 3, 4], isr: [1, 2, 3, 4], reason: "AlterPartition" },
      { ...change, at: 6e6, replicas: [1, 2, 3, 4], isr: [1, 2, 3], reason: "AlterPartition" },
    ],
  });
  const words = [1e6, 3e6, 5e6, 7e6].map((at) =>
    replicaLabel(spanAt(replicaStates(run, run.partitions[0], 4), at).value),
  );
  assert.deepEqual(words, ["no replica", "catching up", "in sync", "out"]);
});
