import assert from "node:assert/strict";
import { test } from "node:test";
import type { Log, Message, Node, Overview, Partition } from "../src/live/api.ts";
import { clusterStateOf } from "../src/live/cluster-state.ts";
import { changesOf, headlineOf } from "../src/live/headline.ts";
import { lagOf, lengthOf, modelOf, NO_COORDINATOR, sumIfKnown, userPartitions } from "../src/live/model.ts";
import { INITIAL_FORM, messagesOf } from "../src/live/sender.ts";
import { withSample } from "../src/live/series.ts";

const node = (id: number, change: Partial<Node> = {}): Node => ({
  ...{ name: `${id > 100 ? "controller" : "broker"}-${id}`, id, port: id, broker: id < 100, rack: null },
  ...{ controller: id > 100, status: "running", fenced: false, responded: true, failure: null, ...change },
});

const follower = (broker: number, end: number): Log => ({ broker, start: 0, end, bytes: 10 * end, epochs: [[0, 0]] });

const leader = (broker: number, end: number): Log => ({
  ...follower(broker, end),
  leading: { epoch: 0, high_watermark: end, last_stable_offset: end, min_isr: 2 },
});

function overview(partition: Partial<Partition> = {}, change: Partial<Overview> = {}): Overview {
  const logs = [leader(1, 10), follower(2, 10)];
  const partitions = [{ partition: 0, leader: 1, leader_epoch: 0, replicas: [1, 2], isr: [1, 2], logs, ...partition }];
  const offsets = [{ topic: "t", partition: 0, offset: 4 }];
  return {
    ...{ at_seconds: 1, bootstrap: "", protocol: "PLAINTEXT", controller: 101, producers: [], links: [] },
    nodes: [node(1), node(2), node(101)],
    topics: [{ name: "t", id: "a", internal: false, partitions }],
    groups: [{ group: "g", state: "Empty", coordinator: 1, members: [], offsets }],
    ...change,
  };
}

const healthy = modelOf(overview(), null);

const withoutFirst = (change: Partial<Node>) =>
  overview(
    { logs: [follower(2, 10)] },
    { nodes: [node(1, { responded: false, ...change }), node(2), node(101)], groups: [] },
  );

test("a busy broker keeps its last log, and a dead one only the high watermark and its groups", () => {
  const busy = modelOf(withoutFirst({}), healthy);
  assert.equal(busy.partitions.get("t-0")?.leaderLog?.end, 10);
  assert.deepEqual(changesOf(healthy, busy), []);
  const dead = modelOf(withoutFirst({ status: "dead" }), busy);
  assert.equal(dead.partitions.get("t-0")?.leaderLog, undefined);
  assert.deepEqual([dead.groups[0].state, lagOf(dead, dead.groups[0])], [NO_COORDINATOR, 6]);
  assert.deepEqual(modelOf(overview({}, { groups: [] }), healthy).groups, []);
});

test("the length of a topic is unknown until the page has seen its leaders", () => {
  const dead = withoutFirst({ status: "dead" });
  assert.equal(sumIfKnown(userPartitions(modelOf(dead, null)), lengthOf), undefined);
  assert.equal(sumIfKnown(userPartitions(modelOf(dead, healthy)), lengthOf), 10);
});

test("a partition that was chosen for a larger topic is not sent to", () => {
  const [message] = messagesOf({ ...INITIAL_FORM, partition: "5" }, healthy.topics[0], 1);
  assert.equal(message.partition, 0);
});

test("the sentence names the worst thing that is true", () => {
  const sentence = (given: Overview) => {
    const { summary, warning } = headlineOf(modelOf(given, healthy));
    return `${summary} ${warning}`.trim();
  };
  assert.equal(sentence(overview()), "All 2 brokers run.");
  assert.equal(sentence(withoutFirst({ status: "dead" })), "broker-1 is dead. t-0 has no leader that runs.");
  assert.equal(sentence(overview({ isr: [1] })), "All 2 brokers run. t-0 is below min.insync.replicas.");
  assert.equal(sentence(overview({ replicas: [1, 2, 3] })), "All 2 brokers run. t-0 is under-replicated.");
  assert.equal(sentence(overview({ leader: null, isr: [] })), "All 2 brokers run. t-0 has no leader.");
  assert.equal(
    sentence(overview({ leader: null }, { controller: null })),
    "All 2 brokers run. No controller is active.",
  );
});

test("rates count only what is written while the page is open", () => {
  const first = withSample([], null, healthy);
  const later = modelOf(overview({ logs: [leader(1, 30)] }, { at_seconds: 5 }), healthy);
  const rates = withSample(first, healthy, later).map(({ messageRate, byteRate }) => [messageRate, byteRate]);
  assert.deepEqual(rates.flat(), [0, 0, 5, 50]);
});

test("a replica that has diverged does not show the leader's record", () => {
  const model = modelOf(overview({ logs: [{ ...leader(1, 10), epochs: [[1, 9]] }, follower(2, 10)] }), null);
  const value = { text: "new", binary: false, size: 3, shortened: false };
  const message = { offset: 9, leader_epoch: 1, key: null, value, transaction: null } as Message;
  const { replicas } = clusterStateOf(model, userPartitions(model), new Map([["t-0", [message]]]), null).partitions[0];
  assert.deepEqual(
    replicas.map(({ log }) => log?.recordAt?.(9)?.value),
    ["new", undefined],
  );
});

test("clients get unique names, and the two directions of a cut are one fault", () => {
  const producer = {
    client_id: "broker-1",
    connected: true,
    acks: -1,
    acknowledged: 0,
    waiting: 0,
    refused: 0,
    error: null,
  };
  const links = ["*", "broker-1", "lab"].flatMap((other) => [
    { from: "broker-2", to: other, cut: true },
    { from: other, to: "broker-2", cut: true },
  ]);
  const state = clusterStateOf(modelOf(overview({}, { producers: [producer], links }), null), [], new Map(), null);
  assert.deepEqual(
    state.links.map(({ from, to, oneWay }) => `${from} ${to} ${oneWay}`),
    ["broker-2 broker-1 (2) false", "broker-2 broker-1 false"],
  );
});
