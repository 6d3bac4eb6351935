import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { readFilmText } from "../src/film/read.ts";
import { formatDuration, formatList, pluralize } from "../src/run/format.ts";
import { framesBetween } from "../src/run/frames.ts";
import { compare, logAt, logEnd } from "../src/run/logs.ts";
import { countAt, curveOf, findMessage, NEVER, pendingCurve } from "../src/run/messages.ts";
import { brokerRows, nodeOf, statusAt } from "../src/run/run.ts";
import { spanAt, spansOf } from "../src/run/spans.ts";
import { traceMessage } from "../src/run/trace.ts";
import { recordRangesAt } from "../src/run/transactions.ts";
import { firstDifference } from "../src/scenario/difference.ts";
import { insertStep, stepEnds } from "../src/view/steps.ts";
import { buildFilm, buildRun, FATES, KILLED } from "./film.ts";

test("the broker that was out longest has the first row", () => {
  const run = buildRun({ facts: KILLED });
  assert.deepEqual(brokerRows(run.partitions[0]), [1, 2, 3]);
});

test("a message that only a deposed leader had is traced to its truncation", () => {
  const run = buildRun({
    facts: KILLED,
    appends: [
      [1e6, 0, 0, 0, 9, 0],
      [1e6, 1, 0, 0, 4, 0],
      [6e6, 1, 0, 5, 20, 1],
    ],
    ends: [[8e6, 0, 0, 5]],
    messages: [
      [3, 0, 0, 2, 0.9e6, 1.1e6, 1],
      [3, 1, 0, 7, 0.9e6, 1.1e6, 4],
    ],
    loss_times: [5e6],
  });
  const stops = traceMessage(run, findMessage(run.messages, "shop-1") ?? -1).map(
    ({ at, who, text }) => `${at / 1e6} ${who} ${text}`,
  );
  assert.deepEqual(stops, [
    "0.9 shop sends shop-1",
    "1 broker-1 appends it at offset 7",
    "1.1 shop has the acknowledgement",
    "5 the new leader does not have it: it is lost",
    "8 broker-1 cuts it off",
  ]);
  assert.equal(findMessage(run.messages, "shop-99"), null);
  assert.equal(findMessage(run.messages, "<b>"), null);
});

test("the times of losses follow the film's order of messages, and not the order of sending", () => {
  const lost = FATES.indexOf("lost");
  const run = buildRun({
    messages: [
      [3, 0, 0, 1, 2e6, 2.1e6, lost],
      [3, 1, 0, 2, 3e6, 3.1e6, FATES.indexOf("acknowledged")],
      [4, 0, 0, 0, 1e6, 1.1e6, lost],
    ],
    loss_times: [7e6, -2e6],
  });
  assert.deepEqual([...run.messages.lostAt], [5e6, 7e6, NEVER]);
});

test("a log tracks its contents and truncations, and ignores a reopen", () => {
  const { logs } = buildRun({
    appends: [
      [1e6, 0, 0, 0, 9, 0],
      [4e6, 0, 0, 6, 11, 2],
    ],
    ends: [
      [2e6, 0, 0, 10],
      [3e6, 0, 0, 6],
    ],
  });
  assert.equal(logs[0].changes.length, 3);
  assert.equal(logEnd(logs[0], 2e6), 10);
  assert.equal(logEnd(logs[0], 3e6), 6);
  const { ranges, lost } = logAt(logs[0], 5e6);
  assert.deepEqual(ranges, [
    { first: 0, next: 6, epoch: 0 },
    { first: 6, next: 12, epoch: 2 },
  ]);
  assert.deepEqual(lost, [{ first: 6, next: 10, epoch: 0, at: 3e6 }]);
  const other = compare({ first: 0, next: 12, epoch: 0 }, ranges);
  assert.deepEqual(other.same, [{ first: 0, next: 6, epoch: 0 }]);
  assert.deepEqual(other.different, [{ first: 6, next: 12, epoch: 0 }]);
});

test("records of a transaction are open until its marker comes", () => {
  const clients = [{ name: "shop", kind: "transactional", processes: ["shop"], topics: ["orders"] }];
  const run = buildRun({
    clients,
    messages: [
      [3, 0, 0, 0, 1e6, 1.1e6, 5],
      [3, 1, 0, 2, 3e6, 3.1e6, 6],
    ],
    markers: [
      [2e6, 0, 0, 1, 1],
      [8e6, 0, 0, 3, 0],
    ],
  });
  const verdicts = (at: number) => recordRangesAt(run, 0, at).map(({ verdict }) => verdict);
  assert.deepEqual(verdicts(1.5e6), ["open"]);
  assert.deepEqual(verdicts(4e6), ["committed", "open"]);
  assert.deepEqual(verdicts(8e6), ["committed", "aborted"]);
  // A record that was never acknowledged comes after the marker, and its transaction stays open.
  const transactional = { at: [9e6], process: [0], partition: [0], first: [4], last: [8], producer: [0] };
  const late = { ...run, film: { ...run.film, transactional } };
  assert.deepEqual(recordRangesAt(late, 0, 9e6), [{ first: 4, next: 9, verdict: "open" }]);
});

test("a message is pending from its send until its response", () => {
  const run = buildRun({ messages: [1, 2, 3].map((number) => [3, number, 0, number, number * 1e6, 5e6, 1]) });
  const curve = pendingCurve(run.messages, "shop");
  assert.deepEqual(
    [0, 1, 3, 5].map((at) => countAt(curve, at * 1e6)),
    [0, 1, 3, 0],
  );
  assert.equal(curveOf([], []).max, 0);
});

test("the first difference of two runs ignores scenario notes", () => {
  const base = buildRun({ facts: [{ at: 1, kind: "note", text: "a" }] });
  assert.equal(firstDifference(base, buildRun({ facts: [{ at: 1, kind: "note", text: "b" }] })), null);
  assert.equal(firstDifference(base, buildRun({ facts: KILLED })), 2e6);
});

test("invalid films are rejected with a remedy", () => {
  assert.throws(() => readFilmText("{"), /damaged.*highwater run --film/s);
  assert.throws(() => readFilmText("[1]"), /not a film/);
  assert.throws(() => readFilmText("null"), /not a film/);
  assert.throws(() => readFilmText(JSON.stringify({ ...buildFilm(), film: 2 })), /version 1.*version 2/);
  assert.throws(() => readFilmText(JSON.stringify({ ...buildFilm(), complete: undefined })), /ends too early/);
});

test("the last of several simultaneous changes wins", () => {
  const spans = spansOf(
    [
      { at: 0, value: "a" },
      { at: 5, value: "b" },
      { at: 5, value: "c" },
    ],
    9,
    Object.is,
  );
  assert.deepEqual(spans, [
    { from: 0, to: 5, value: "a" },
    { from: 5, to: 9, value: "c" },
  ]);
  assert.equal(spanAt(spans, 4).value, "a");
  assert.equal(spanAt(spans, 99).value, "c");
});

test("formats durations, lists and plurals", () => {
  assert.deepEqual([9.3e6, 0.6e6, 8e3, 400].map(formatDuration), ["9.3 s", "0.6 s", "8 ms", "0.4 ms"]);
  assert.equal(formatList([1, 2, 3]), "1, 2 and 3");
  assert.equal(pluralize(1993, "message"), "1,993 messages");
});

test("frames in a time window have API names, and undelivered ones no delivery time", () => {
  const run = buildRun({
    frames: [
      [1000, 400, 1, 0, 1, 0, 90],
      [1500, 300, 0, 1, 1, 1, 800],
      [9000, -1, 1, 0, 99, 0, 12],
    ],
  });
  const seen = framesBetween(run, 1500, 9000, 10).map(({ name, from, taken }) => `${from} ${name} ${taken}`);
  assert.deepEqual(seen, ["broker-1 Fetch answer 1800", "broker-2 other bytes null"]);
  assert.equal(framesBetween(run, 0, 9000, 1).length, 1);
});

test("inserting a step preserves the rest of the scenario's text", () => {
  const text =
    '{\n  "about": "steps: [ } \\" ]",\n  "steps": [\n    { "wait": "10s" },\n    { "expect": { "isr": [2, 3] } }\n  ],\n  "x": [{}]\n}';
  assert.equal(stepEnds(text).length, 2);
  const more = insertStep(text, 0, { kill: "broker-2" });
  assert.equal(more.replace(',\n    { "kill": "broker-2" }', ""), text);
  assert.deepEqual(JSON.parse(more).steps[1], { kill: "broker-2" });
  assert.equal(JSON.parse(insertStep(text, 99, { kill: "broker-2" })).steps.length, 3);
  const noted = '{ // "steps": [{}]\n  "steps": [ { "wait": "1s" /* } ] " */ }, ] }';
  assert.match(insertStep(noted, 0, { kill: "a" }), /\/\* } ] " \*\/ },\n\s*{ "kill": "a" }, ] }$/);
  for (const other of ["", "{", "]]]}}", '{"steps": []}', '{"steps": 3}'])
    assert.equal(insertStep(other, 0, { kill: "a" }), other);
});

test("steps are found in every lab, as many as it has", () => {
  for (const name of readdirSync("../scenarios/labs")) {
    const text = readFileSync(`../scenarios/labs/${name}`, "utf8");
    assert.equal(stepEnds(text).length, JSON.parse(text).steps.length, name);
  }
});

test("a quorum has no leader while that is dead or paused", () => {
  const names = [101, 102, 103].map((id) => ({ name: `controller-${id}`, id, roles: ["controller"] }));
  const event = (at: number, who: string, event: string) => ({
    at: at * 1e6,
    kind: "process",
    who,
    event,
    text: event,
  });
  const run = buildRun({
    nodes: names,
    facts: [
      ...names.map(({ name }) => event(0, name, "running")),
      { at: 0, kind: "elected", who: "controller-102", epoch: 1 },
      event(1, "controller-102", "killed"),
      { at: 2e6, kind: "elected", who: "controller-103", epoch: 2, text: "elected" },
      event(3, "controller-103", "paused"),
      event(4, "controller-103", "resumed"),
      event(5, "controller-103", "killed"),
    ],
  });
  const leaders = [0, 1, 2, 3, 4, 5].map((at) => spanAt(run.quorums[0].leaders, at * 1e6).value);
  assert.deepEqual(leaders, ["controller-102", null, "controller-103", null, "controller-103", null]);
});

test("a large seed is kept to the last digit", () => {
  const film = JSON.stringify(buildFilm({ reproduce: "highwater run test --seed 17364205283647129001" }));
  assert.equal(readFilmText(film).lab.seed, "17364205283647129001");
});

test("equal node ids of two clusters are different nodes, and each cluster has a quorum", () => {
  const clusters = ["dc1", "dc2"];
  const run = buildRun({
    nodes: clusters.map((cluster) => ({
      name: `${cluster}-broker-1`,
      id: 1,
      roles: ["broker", "controller"],
      cluster,
    })),
    partitions: clusters.map((cluster) => ({ topic: `${cluster}/orders`, partition: 0, replicas: [1], cluster })),
    facts: [
      ...clusters.flatMap((cluster, partition) => [
        { at: 0, kind: "process", who: `${cluster}-broker-1`, event: "running", cluster },
        { at: 0, kind: "elected", who: `${cluster}-broker-1`, cluster },
        { at: 1, kind: "partition", partition, leader: 1, isr: [1], cluster },
      ]),
      { at: 2e6, kind: "process", who: "dc2-broker-1", event: "killed", cluster: "dc2" },
    ],
  });
  const states = run.partitions.map((partition) => statusAt(nodeOf(run, partition, 1), 3e6));
  assert.deepEqual(states, ["runs", "dead"]);
  assert.deepEqual(
    run.quorums.map(({ leaders }) => spanAt(leaders, 3e6).value),
    ["dc1-broker-1", null],
  );
});
