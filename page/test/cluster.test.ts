/** Tests of the snapshot that a film gives, and of the cluster view's layout. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { type MenuAct, possibleActs, targetsOf } from "../src/cluster/acts.ts";
import { blocksOf } from "../src/cluster/blocks.ts";
import { cardsOf } from "../src/cluster/card-contents.ts";
import { chipText } from "../src/cluster/chip.tsx";
import { cutOff, cutsOf, describeCut } from "../src/cluster/cuts.ts";
import { clusterStateAt } from "../src/cluster/from-film.ts";
import { gridOf } from "../src/cluster/grid.tsx";
import { stretchTexts } from "../src/cluster/log-bar.tsx";
import { placeLabels, scaleOf } from "../src/cluster/offset-scale.ts";
import { USUAL_PARTS } from "../src/cluster/parts.ts";
import { pictureAt } from "../src/cluster/picture.ts";
import { planOf } from "../src/cluster/plan.ts";
import { recordLabel, shorten, shortenNumbered, withoutSharedStart } from "../src/cluster/text.ts";
import type { Film } from "../src/film/format.ts";
import { readFilm } from "../src/film/read.ts";
import { describeResponses, unreadPanels } from "../src/panels/curve.tsx";
import { faultsOf } from "../src/picture/faults.ts";
import type { Layout } from "../src/picture/layout.ts";
import { formatIsr } from "../src/run/format.ts";
import { countAt } from "../src/run/messages.ts";
import { pendingOf } from "../src/run/subject.ts";
import { loadCompletedFilm } from "./browser.ts";
import { disagreements } from "./cluster-results.ts";
import { largeCluster } from "./cluster-states.ts";
import { buildFilm, type FilmSpec, KILLED, table } from "./film.ts";

const SECOND = 1e6;
const REPLICA = ["at", "process", "partition", "offset"] as const;
const RANGE = ["at", "process", "partition", "first", "last"] as const;

const filmOf = (lab: string): Film => JSON.parse(gunzipSync(readFileSync(`test/films/${lab}.film.json.gz`)).toString());
const stateAt = (seconds: number, spec: Partial<FilmSpec>) =>
  clusterStateAt(readFilm(buildFilm(spec)), seconds * SECOND);

test("the last state of a run agrees with its results", () => {
  for (const lab of ["kill-broker-1", "unclean-election", "consumer-group-of-two"]) {
    assert.deepEqual(disagreements(readFilm(filmOf(lab))), [], lab);
  }
  // This film is older than the recording of offsets that transactions commit.
  assert.deepEqual(disagreements(readFilm(filmOf("transaction-torn"))), [
    "copier committed in purchases-0 in the results: undefined, not 200",
  ]);
});

test("messages stop waiting when their producer is killed, even if it starts again at once", () => {
  const facts = ["killed", "started", "running"].map((event) => ({
    at: 5 * SECOND,
    kind: "process",
    who: "shop",
    event,
  }));
  const run = readFilm(buildFilm({ facts, messages: [[3, 1, 0, -1, SECOND, -1, 0]] }));
  const waiting = (at: number) => [countAt(pendingOf(run, "shop"), at), clusterStateAt(run, at).producers[0].waiting];
  assert.deepEqual(waiting(4 * SECOND), [1, 1]);
  assert.deepEqual(waiting(6 * SECOND), [0, 0]);
  assert.equal(describeResponses(run, "shop", 4 * SECOND), "all given up");
  assert.deepEqual(
    faultsOf(run).map(({ from, labels }) => [from, labels[0]]),
    [[5 * SECOND, "shop restarted"]],
  );
});

test("a group repeats what its dead member had processed and not committed", () => {
  const run = readFilm(filmOf("consumer-group-of-two"));
  assert.deepEqual(
    [20, 25].map((at) => clusterStateAt(run, at * SECOND).groups[0].repeated),
    [0, 58],
  );
});

test("a dead broker in the ISR holds up the high watermark and the producer", () => {
  const { nodes, partitions, producers } = clusterStateAt(readFilm(filmOf("kill-broker-1")), 19 * SECOND);
  assert.deepEqual(
    nodes.map(({ status, controller }) => controller ?? status),
    ["dead", "running", "running", "active"],
  );
  const { isr, highWatermark, replicas } = partitions[1];
  assert.deepEqual([isr.length, highWatermark], [3, 400]);
  assert.deepEqual(Object.fromEntries(replicas.map(({ broker, log }) => [broker, log?.end])), {
    1: 400,
    2: 401,
    3: 401,
  });
  assert.equal(replicas[0].log?.recordAt?.(399)?.value, "shop-998");
  assert.equal(producers[0].waiting, 900);
});

test("an unclean election leaves other records at the same offsets, until the truncation", () => {
  const run = readFilm(loadCompletedFilm("unclean-election"));
  const logAt = (seconds: number) => clusterStateAt(run, seconds * SECOND).partitions[0].replicas[0].log;
  assert.deepEqual([logAt(25)?.epochs, logAt(25)?.truncated], [[{ first: 0, next: 628, epoch: 0 }], undefined]);
  assert.deepEqual(logAt(27)?.truncated, { first: 250, next: 628, byDisk: false });
  assert.deepEqual(logAt(27)?.epochs?.at(-1)?.first, 250);
  assert.equal(clusterStateAt(run, 25 * SECOND).producers[0].lost, 378);
});

test("an open transaction holds the last stable offset, also in a film without the newer tables", () => {
  const film = filmOf("transaction-torn");
  const older = { ...film, transactional: undefined, records: undefined, positions: undefined, errors: undefined };
  for (const run of [readFilm(film), readFilm(older)]) {
    const { partitions, consumers } = clusterStateAt(run, 13 * SECOND);
    const invoices = partitions.find(({ topic }) => topic === "invoices");
    assert.deepEqual([invoices?.lastStableOffset, invoices?.highWatermark], [51, 70]);
    assert.deepEqual(invoices?.replicas[0].log?.recordAt?.(50), { marker: "commit" });
    const position = (name: string) => consumers.find((consumer) => consumer.name === name)?.positions[0].offset;
    assert.deepEqual([position("audit"), position("curious")], [51, 70]);
  }
});

test("waiting messages have the reason that holds at that time", () => {
  const spec: Partial<FilmSpec> = {
    facts: KILLED,
    clients: [{ name: "shop", kind: "producer", processes: ["shop"], topics: ["orders"], acks: "all" }],
    messages: [[3, 0, 0, -1, 0, 7 * SECOND, 2]],
    links: [{ kind: "cut", from: ["broker-1"], to: ["broker-3"], one_way: false, since: SECOND, until: 2 * SECOND }],
    texts: ["NOT_LEADER_OR_FOLLOWER", "REQUEST_TIMED_OUT"],
    errors: table(
      ["at", "process", "partition", "count", "error", "outcome"],
      [
        [5 * SECOND, 3, 0, 1, 0, 0],
        [7 * SECOND, 3, 0, 1, 1, 1],
      ],
    ),
  };
  assert.deepEqual(
    [0.5, 1.5, 3, 6, 8].map((at) => stateAt(at, spec).producers[0].waitsFor),
    [undefined, "broker-3 is cut off, but in the ISR", "leader broker-1 is dead", "NOT_LEADER_OR_FOLLOWER", undefined],
  );
  const { waiting, failed, error } = stateAt(8, spec).producers[0];
  assert.deepEqual([waiting, failed, error], [0, 1, "REQUEST_TIMED_OUT"]);
});

test("retention and compaction remove records from the front and from the middle", () => {
  const { log } = stateAt(5, {
    appends: [[0, 0, 0, 0, 99, 0]],
    starts: table(REPLICA, [[SECOND, 0, 0, 10]]),
    compactions: table(RANGE, [
      [2 * SECOND, 0, 0, 10, 39],
      [2 * SECOND, 0, 0, 42, 49],
      [3 * SECOND, 0, 0, 40, 40],
      [9 * SECOND, 0, 0, 41, 41],
    ]),
  }).partitions[0].replicas[0];
  assert.deepEqual([log?.start, log?.end, log?.compacted], [10, 100, { next: 50, kept: 1 }]);
  assert.deepEqual([log?.recordAt?.(40), log?.recordAt?.(41)], [{ removed: true }, undefined]);
});

test("a consumer that dies while it processes a poll makes its group repeat or skip records", () => {
  const restartAt = (offset: number) => {
    const { groups } = stateAt(9, {
      facts: [{ at: 1.45 * SECOND, kind: "process", who: "billing", event: "killed" }],
      positions: table(REPLICA, [[3 * SECOND, 4, 0, offset]]),
      messages: Array.from({ length: 20 }, (_, number) => [3, number, 0, number, 0, 1000, 1]),
      reads: [
        [SECOND, 4, 0, 0, 9],
        [4 * SECOND, 4, 0, offset, 19],
      ],
      processing: table([...REPLICA, "delay", "each"], [[SECOND, 4, 0, 0, 0, 0.1 * SECOND]]),
    });
    return [groups[0].repeated, groups[0].skipped];
  };
  assert.deepEqual(restartAt(0), [4, 0]);
  assert.deepEqual(restartAt(10), [0, 6]);
});

test("a pause is no death, and an observer is no voter", () => {
  const spec: Partial<FilmSpec> = {
    nodes: [1, 2, 3].map((id) => ({ name: `broker-${id}`, id, roles: ["broker", "controller"] })),
    voters: [
      { at: 0, voters: [1, 2] },
      { at: 5 * SECOND, voters: [1, 2, 3] },
    ],
    facts: [
      { at: 0, kind: "elected", who: "broker-1" },
      { at: SECOND, kind: "process", who: "broker-2", event: "paused" },
    ],
  };
  const roles = (at: number) => stateAt(at, spec).nodes.map(({ controller, status }) => `${controller} ${status}`);
  assert.deepEqual(roles(2), ["active running", "voter paused", "observer running"]);
  assert.equal(roles(5)[2], "voter running");
  const acts = possibleActs(stateAt(2, spec), "broker-2").map(({ kind }) => kind);
  assert.ok(acts.includes("resume") && !acts.includes("start") && !acts.includes("pause"));
});

test("the nodes and clients with a menu are those with an allowed act", () => {
  const state = largeCluster(3, 1);
  const names = [...state.nodes, ...state.producers].map(({ name }) => name);
  for (const allowed of ["kill", "start", "cut", "heal"]) {
    const can = ({ kind, target }: MenuAct) => kind === allowed && target !== "broker-3";
    const expected = names.filter((name) => possibleActs(state, name).some(can));
    assert.deepEqual(targetsOf(state, can), expected, allowed);
  }
});

test("a topic's min.insync.replicas overrides the cluster's", () => {
  const setting = (at: number, resource: string, value: string | null) => ({
    at: at * SECOND,
    kind: "setting",
    resource,
    name: "min.insync.replicas",
    value,
  });
  const facts = [setting(0, "broker default", "2"), setting(2, "topic orders", "3"), setting(4, "topic orders", null)];
  assert.deepEqual(
    [1, 3, 5].map((at) => stateAt(at, { facts }).partitions[0].minIsr),
    [2, 3, 2],
  );
});

test("a topic is shown only while it exists", () => {
  const facts = [{ at: 4 * SECOND, kind: "topic", topic: "orders", exists: false }];
  assert.deepEqual([stateAt(3, { facts }).partitions.length, stateAt(4, { facts }).partitions.length], [1, 0]);
});

test("a produce request travels from its sender to its receiver", () => {
  const run = readFilm(buildFilm({ frames: [[1000, 400, 3, 0, 0, 0, 200]] }));
  const flights = (at: number) => clusterStateAt(run, at, { flights: true }).flights;
  assert.deepEqual(flights(1100), [{ from: "shop", to: "broker-1", progress: 0.25 }]);
  assert.deepEqual([flights(999), flights(1400), clusterStateAt(run, 1100).flights], [[], [], undefined]);
});

test("the links of a cut are joined into its two sides", () => {
  const links = [
    { kind: "cut", from: ["broker-2", "broker-3"], to: ["broker-1", "gone"], one_way: false, since: 0, until: null },
  ] as const;
  const state = stateAt(1, { links });
  const cuts = cutsOf(state.links);
  assert.deepEqual(
    cuts.map((cut) => describeCut(cut, state.nodes)),
    ["Cut: broker-2, broker-3 cannot reach broker-1"],
  );
  assert.deepEqual([...cutOff(cuts, state.nodes)], ["broker-1"]);
});

test("of two equal sides, the one where clients still reach a node is not cut off", () => {
  const { nodes } = stateAt(1, {});
  const marked = (from: string[], to: string[]) => [...cutOff([{ kind: "cut", oneWay: false, from, to }], nodes)];
  assert.deepEqual(marked(["broker-1", "broker-2"], ["broker-3", "shop"]), ["broker-1", "broker-2"]);
  assert.deepEqual(marked(["broker-1"], ["shop"]), ["broker-1", "shop"]);
});

test("the grid begins with the affected partitions, and counts them", () => {
  const [{ partitions, brokers }] = blocksOf(largeCluster(12, 200));
  const { shown, affected, troubles } = gridOf(partitions, [], brokers, 30);
  assert.deepEqual([shown.length, affected, troubles], [200, 50, ["50 under-replicated"]]);
  assert.ok(shown.slice(0, affected).every(({ isr }) => isr.length === 2));
});

test("of many brokers, those of the chosen partition and the broken ones have a row", () => {
  const [{ racks, hiddenBrokers }] = blocksOf(largeCluster(30, 60), "orders-27");
  assert.deepEqual(
    [racks[0].brokers.map(({ id }) => id), hiddenBrokers],
    [[1, 2, 3, 4, 5, 6, 7, 8, 9, 28, 29, 30], 18],
  );
});

test("the offset axis is monotonic, stays in its width, and gives each notable stretch room", () => {
  let seed = 7;
  const below = (limit: number) => (seed = (seed * 48271) % 2147483647) % limit;
  for (let round = 0; round < 500; round++) {
    const end = below(10 ** (1 + below(8)));
    const replicas = [1, 2, 3].map((broker) => ({
      broker,
      log: { start: 0, end: broker === 1 ? end : below(end + 1) },
    }));
    const partition = { ...largeCluster(3, 1).partitions[0], replicas, highWatermark: replicas[2].log.end };
    const width = 8 + below(40);
    const { x, stops } = scaleOf(partition, width, end + below(2) * below(1000));
    const places = [...stops, end].map(x);
    assert.ok(x(0) === 0 && x(end) <= width + 1e-9 && x(end + 5) === x(end), `round ${round}`);
    assert.ok(
      places.slice(1, -1).every((place, index) => place - places[index] > 0.01 * width),
      `round ${round}`,
    );
  }
});

test("labels at one offset do not overlap, and get shorter before one is dropped", () => {
  const labels = ["high watermark", "last stable"].map((text) => ({
    x: 9,
    kind: text,
    texts: [text, text.slice(0, 4)],
  }));
  const [first, second] = placeLabels(labels, 20);
  assert.ok(first.left >= 0 && second.left - first.left > 7);
  assert.deepEqual(
    [6, 3].map((width) => placeLabels(labels, width).map(({ text }) => text)),
    [["high", "last"], ["high"]],
  );
});

test("keys and values are shortened and cleaned", () => {
  assert.equal(shorten("a\u0000b\u202ec\nd", 10), "a·b·c·d");
  assert.equal(shorten("😀".repeat(1e6), 3), "😀😀…");
  assert.equal(shortenNumbered("a-very-long-topic-12", 10), "a-very…-12");
  assert.deepEqual(
    [
      { key: "k3", value: "shop-250" },
      { key: "a", value: "b" },
      { key: "a", value: null },
      { key: null, value: "hi" },
    ].map(recordLabel),
    ["k3", "a:b", "a:∅", "hi"],
  );
});

test("the layout stays the same while a topic grows", () => {
  const state = clusterStateAt(readFilm(filmOf("kill-broker-1")), SECOND);
  const [first] = state.partitions;
  const [few, many] = [1, 4].map((length) => {
    const partitions = Array.from({ length }, (_, number) => ({ ...first, name: `purchases-${number}` }));
    return { blocks: blocksOf({ ...state, partitions }), cards: [{ name: "shop", lines: [] }] };
  });
  const box = { width: 58, height: 20 };
  assert.notEqual(planOf(few, [], box).font, planOf(many, [], box).font);
  assert.deepEqual(planOf(few, [many], box), planOf(many, [few], box));
});

test("a bare number on a log leaves out the cells beside it", () => {
  const texts = stretchTexts({ first: 100, next: 247, kind: "cv-pending" }, 149, { start: 0, end: 249 });
  assert.deepEqual(texts, ["149 above the high watermark", "149 above the HW", "+147"]);
});

test("records that differ from the leader's are counted apart from the cells beside them", () => {
  const stretch = { first: 250, next: 626, kind: "cv-differs" };
  const log = { start: 0, end: 628 };
  assert.deepEqual(stretchTexts(stretch, 378, log).slice(2), ["376 + 2 differ", "376"]);
  assert.deepEqual(stretchTexts(stretch, 376, log).slice(2), ["376 differ", "376"]);
});

test("a consumer's card names what it has read, also after the log has dropped it", () => {
  // The key ann gets the value A, a tombstone, and the value B.
  const records = [1, -1, 2].map((value, offset) => [SECOND, 0, offset, 0, 0, -1, value, -1]);
  const written = {
    texts: ["ann", "A", "B"],
    records: table(["at", "partition", "offset", "epoch", "key", "key_number", "value", "value_number"], records),
    appends: [[SECOND, 0, 0, 0, 2, 0]],
    reads: [[2 * SECOND, 4, 0, 0, 1]],
  };
  const seen = (spec: Partial<FilmSpec>) => {
    const state = pictureAt(readFilm(buildFilm({ ...written, ...spec })), 4 * SECOND);
    const card = cardsOf(state, USUAL_PARTS).at(-1);
    const shelf = card?.shelves?.[0];
    return {
      read: shelf?.chips.map((chip) => chipText(chip, Infinity, shelf.showsKeys)).join(", ") ?? card?.lines[0].text,
      log: state.partitions[0].replicas[0].letters?.cells.map(({ letter }) => letter.label),
    };
  };

  const read = "ann:A, ann:∅";
  assert.deepEqual(seen({ compactions: table(RANGE, [[3 * SECOND, 0, 0, 0, 0]]) }), { read, log: ["∅", "B"] });
  assert.deepEqual(seen({ starts: table(REPLICA, [[3 * SECOND, 0, 0, 2]]) }), { read, log: ["B"] });
  assert.deepEqual(seen({ markers: [[3 * SECOND, 0, 0, 3, 1]] }), { read, log: undefined });
});

test("an ISR of one broker does not read as a size", () => {
  assert.deepEqual([[2], [3, 1], []].map(formatIsr), ["[2]", "[1,3]", "empty"]);
});

test("a group whose reads are not in the film has no count of unread messages", () => {
  const film = filmOf("consumer-group-of-two");
  const unknown = JSON.parse(JSON.stringify(film, (key, value) => (key === "lag" ? undefined : value)));
  const layout = { em: 16, narrow: false, compared: null } as Layout;
  const panels = [readFilm(film), readFilm(unknown)].map((run) => unreadPanels(run, run.groups[0], layout).length);
  assert.deepEqual(panels, [1, 0]);
});

test("long names of racks keep the part that differs", () => {
  const shown = (...names: string[]) => names.map((name) => withoutSharedStart(name, names, 5));
  assert.deepEqual(shown("eu-west-1a", "eu-west-1b", "us-east-1a"), ["…1a", "…1b", "us-east-1a"]);
  assert.deepEqual(shown("datacenter1", "datacenter2"), ["…1", "…2"]);
  assert.deepEqual(shown("a-north", "b-north", "c"), ["a-north", "b-north", "c"]);
});
