/** The inputs of Try, and what the film of a session says after them. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { after, test } from "node:test";
import { rows } from "../src/film/columns.ts";
import type { Film } from "../src/film/format.ts";
import { type Input, type Screen, SessionConnection } from "../src/play/connection.ts";
import { PROGRAM, skipWithout } from "./browser.ts";
import { serve } from "./simulator.ts";

const skip = skipWithout("highwater", existsSync(PROGRAM));
const server = skip ? null : await serve();
after(() => server?.stop());

async function post(call: string, body: object): Promise<string> {
  const { origin, hash } = new URL(server?.url ?? "");
  const token = new URLSearchParams(hash.slice(1)).get("token");
  const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
  return (await fetch(`${origin}/v1/${call}`, { method: "POST", headers, body: JSON.stringify(body) })).text();
}

const SHOP = { producer: { topic: "orders", count: 0 } };
const BILLING = { consumer: { topics: ["orders"], group: "billing" } };
const SCENARIO = {
  cluster: { brokers: 3, controllers: 1 },
  topics: [{ name: "orders", assignment: [[1, 2, 3]], config: { "min.insync.replicas": 2 } }],
  clients: { shop: SHOP },
  steps: [{ send: "A" }, { wait: "1s" }],
};

const NEXT: Input = { kind: "next_change" };
const on = (kind: string, target: string) => ({ kind, target }) as Input;
const send = (name: string): Input => ({ kind: "send", target: "shop", name });
const acks = (value: string): Input => ({ kind: "acks", target: "shop", acks: value });
const wait = (seconds: number): Input => ({ kind: "wait", ms: seconds * 1000 });

class Player {
  private readonly connection: SessionConnection;
  film!: Film;

  constructor(changes: object = {}) {
    const text = JSON.stringify({ ...SCENARIO, ...changes });
    this.connection = new SessionConnection({ play: (body) => post("play", body) }, { seed: "7", text });
  }

  async attempt(...inputs: Input[]): Promise<Screen> {
    const screen = await this.connection.apply(inputs);
    this.film = JSON.parse(screen.film);
    return screen;
  }

  async click(...inputs: Input[]): Promise<void> {
    assert.doesNotMatch((await this.attempt(...inputs)).output, /error:/);
  }

  fates(): string[] {
    return rows({ fate: this.film.messages.fate }).map(({ fate }) => this.film.fates[fate]);
  }

  causes(kind: string) {
    return this.film.waits?.find((wait) => wait.kind === kind && wait.at === this.film.end)?.causes ?? [];
  }

  timers(): string[] {
    const running = (this.film.timers ?? []).filter(({ until }) => until === null);
    return running.map(({ kind, process }) => `${kind} ${process}`).sort();
  }

  isr(): number[] {
    return [...(this.film.facts.filter(({ kind }) => kind === "partition").at(-1)?.isr ?? [])].sort();
  }

  /** Asserts that the saved session is the same run, in which Kafka breaks no guarantee. */
  async assertRepeats(): Promise<void> {
    const { text, digest } = await this.connection.scenario();
    const film: Film = JSON.parse(await post("run", { text, seed: 7 }));
    assert.deepEqual([film.verdict, film.digest], ["pass", digest], film.why ?? text);
  }
}

test("after a change of acks, the producer still sends to the leader that it knows", { skip }, async () => {
  const cut = [on("cut_from_nodes", "broker-1"), NEXT];
  for (const inputs of [
    [...cut, acks("1")],
    [acks("1"), ...cut],
  ]) {
    const player = new Player();
    await player.click(...inputs, send("B"), on("heal", "broker-1"), wait(20));
    assert.deepEqual(player.fates(), ["acknowledged", "lost"]);
    await player.assertRepeats();
  }
});

test("a waiting message keeps its acks, and acks=0 does not notice a cut", { skip }, async () => {
  const player = new Player();
  await player.click(on("isolate", "shop"), send("B"), acks("0"), send("C"));
  assert.deepEqual(
    player.fates().map((fate) => fate === "open"),
    [false, true, false],
  );
  assert.deepEqual(
    player.causes("message").map(({ kind }) => kind),
    ["no_response", "cut"],
  );
  assert.deepEqual(player.timers(), ["delivery shop", "request shop"]);
});

test("a retry is a duplicate unless its message was sent with acks=all", { skip }, async () => {
  const shop = { producer: { ...SHOP.producer, config: { acks: "1" } } };
  for (const [first, then, violations] of [
    ["all", "1", []],
    ["1", "all", ["duplicate"]],
  ] as const) {
    const player = new Player({ clients: { shop } });
    await player.click(acks(first), wait(1), on("cut_responses", "shop"), send("B"), acks(then), wait(35));
    await player.click(on("heal", "shop"), wait(30));
    assert.deepEqual(
      player.film.violations.map(({ name }) => name),
      violations,
    );
    await player.assertRepeats();
  }
});

test("the next change is the end of the timer that a message waits for", { skip }, async () => {
  const player = new Player();
  await player.click(wait(20));
  assert.equal(player.film.timers, undefined);
  assert.equal((await player.attempt(NEXT)).outcome, "unchanged");

  await player.click(on("kill", "broker-3"), send("B"));
  const [{ kind, actor, deadline = 0 }] = player.causes("message");
  assert.deepEqual([kind, actor], ["follower_session", "broker-3"]);
  assert.ok(player.timers().includes("broker_session broker-3"));

  await player.click(NEXT);
  assert.deepEqual([player.isr(), player.fates()[1], player.timers()], [[1, 2], "acknowledged", []]);
  assert.ok(deadline < player.film.end && player.film.end < deadline + 2e6);
});

test("a partition says that it lacks replicas, or for which broker it waits", { skip }, async () => {
  const player = new Player();
  await player.click(on("kill", "broker-1"), NEXT, on("kill", "broker-2"), NEXT, acks("1"), send("B"), wait(2));
  const [{ kind, count, needs }] = player.causes("partition");
  assert.deepEqual([player.fates()[1], kind, count, needs], ["acknowledged", "below_min_isr", 1, 2]);

  await player.click(
    on("kill", "broker-3"),
    NEXT,
    on("start", "broker-1"),
    on("start", "broker-2"),
    wait(10),
    send("C"),
  );
  for (const [cause] of [player.causes("partition"), player.causes("message")]) {
    assert.deepEqual([cause.kind, cause.nodes], ["no_leader", ["broker-3"]]);
  }
});

test("a quorum says how many voters it lacks", { skip }, async () => {
  const player = new Player({ cluster: { brokers: 3, controllers: 3 } });
  await player.click(on("kill", "controller-101"), on("kill", "controller-102"));
  const [{ kind, count, needs }] = player.causes("quorum");
  assert.deepEqual([kind, count, needs, player.timers()], ["no_quorum", 1, 2, ["quorum_fetch controller-103"]]);
});

test("a group has a session for its dead member, and a partition for its offsets", { skip }, async () => {
  const cluster = { ...SCENARIO.cluster, config: { "offsets.topic.replication.factor": 1 } };
  const player = new Player({ cluster, clients: { shop: SHOP, billing: BILLING } });
  await player.click(wait(20));
  assert.equal((await player.attempt(NEXT)).outcome, "unchanged", "a repeated commit is no change");
  await player.click(on("kill", "billing"));
  assert.deepEqual(player.timers(), ["group_session billing"]);

  const coordinator = player.film.offsets_partitions?.at(-1)?.leader;
  await player.click({ kind: "back" }, on("kill", `broker-${coordinator}`), wait(12));
  assert.equal(player.film.offsets_partitions?.at(-1)?.leader, -1);
  assert.deepEqual(
    player
      .causes("consumer")
      .slice(0, 2)
      .map(({ kind }) => kind),
    ["no_coordinator", "only_replica"],
  );
});

test("a follower that is held or slow leaves the ISR at its deadline, and returns", { skip }, async () => {
  const fetches = { target: "broker-3", api: "Fetch" };
  const pairs: Input[][] = [
    [
      { kind: "hold", ...fetches },
      { kind: "release", ...fetches },
    ],
    [on("slow", "broker-3"), on("heal", "broker-3")],
  ];
  for (const [fault, repair] of pairs) {
    const player = new Player();
    await player.click(fault, send("B"));
    const deadline = player.film.timers?.find(({ kind }) => kind === "replica_lag")?.deadline ?? 0;
    await player.click(NEXT);
    assert.deepEqual(player.isr(), [1, 2]);
    assert.ok(deadline < player.film.end && player.film.end < deadline + 2e6);

    await player.click(repair, NEXT);
    assert.deepEqual(player.isr(), [1, 2, 3]);
    await player.assertRepeats();
  }
});

test("a power loss keeps exactly what the film has on disk", { skip }, async () => {
  const kept = new Set<number>();
  for (const seconds of [1, 15, 25, 40]) {
    const player = new Player();
    await player.click(wait(seconds), send("B"));
    const brokers = ["broker-1", "broker-2", "broker-3"];
    const last = (table: Film["flushed"]) =>
      brokers.map(
        (name) =>
          rows(table)
            .filter((row) => player.film.processes[row.process] === name)
            .at(-1)?.offset ?? 0,
      );
    const flushed = last(player.film.flushed);

    await player.click(...brokers.map((name) => on("power_loss", name)));
    assert.deepEqual(last(player.film.ends), flushed);
    for (const offset of flushed) kept.add(offset);
  }
  assert.deepEqual([...kept].sort(), [0, 1]);
});

test("healing one broker leaves another one cut off", { skip }, async () => {
  const player = new Player();
  await player.click(on("cut_from_nodes", "broker-2"), on("cut_from_nodes", "broker-3"), on("heal", "broker-2"));
  const open = (player.film.links ?? []).filter(({ until }) => until === null);
  const pairs = open.flatMap(({ from, to }) => from.flatMap((a) => to.map((b) => [a, b].sort().join(" "))));
  assert.deepEqual(pairs.sort(), ["broker-1 broker-3", "broker-2 broker-3", "broker-3 controller-101"]);
});

test("each input is one undo, and a refused input is none", { skip }, async () => {
  const player = new Player();
  await player.click(on("kill", "broker-3"));
  const before = player.film;
  for (const input of [NEXT, acks("0"), on("wipe", "broker-2"), { kind: "preferred_election" } as const]) {
    await player.attempt(input);
    assert.ok(player.film.end > before.end, input.kind);
    await player.click({ kind: "back" });
    assert.deepEqual(player.film, before);
  }

  const wrong: Input[] = [
    acks("2"),
    on("kill", "rack:z"),
    on("wipe", "shop"),
    { kind: "hold", target: "broker-1", api: "Produce" },
    { kind: "release", target: "broker-1", api: "Fetch" },
    { kind: "send", target: "shop", name: "B", partition: -1 },
  ];
  for (const input of wrong) {
    assert.equal((await player.attempt(input)).outcome, "refused", JSON.stringify(input));
    assert.deepEqual(player.film, before);
  }
});

test("a long session keeps only its latest frames", { skip }, async () => {
  const player = new Player();
  await player.click(wait(200), send("B"));
  const frames = rows(player.film.frames);
  assert.ok(frames.length <= 2000 && frames[0].sent > 60e6);
  const apis = new Set(frames.map(({ api }) => player.film.apis[api]));
  assert.deepEqual([...apis].sort(), ["BrokerHeartbeat", "Fetch", "Produce"]);
});
