/** The scenarios with which a session begins: a run up to some moment, or a cluster of another shape. */

import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { scenarioUntil } from "../scenario/branch.ts";
import {
  isJsonObject,
  type Json,
  type JsonObject,
  readScenario,
  type Scenario,
  scenarioOf,
} from "../scenario/scenario.ts";
import type { Start } from "./connection.ts";

/** Long enough for the clients to connect, and for a group's first rebalance. */
const WARM_UP = { wait: "5s" };
const UNCLEAN_ELECTION = "unclean.leader.election.enable";
const OFFSETS_REPLICAS = "offsets.topic.replication.factor";
const DEFAULT_OFFSETS_REPLICAS = 3;
export const RACK_NAMES = ["a", "b", "c"];

/** The cluster of free play. */
export const PLAIN_SCENARIO: Scenario = {
  cluster: { brokers: 3, controllers: 1 },
  topics: [{ name: "orders", assignment: [[1, 2, 3]], config: { "min.insync.replicas": 2 } }],
  clients: {
    shop: { producer: { topic: "orders", count: 0 } },
    billing: { consumer: { partitions: ["orders-0"], config: { "auto.offset.reset": "earliest" } } },
  },
  steps: [WARM_UP],
};

export const fieldsOf = (value: Json | undefined): JsonObject => (isJsonObject(value) ? value : {});

/** Returns the start of a session that continues a run, without the rest of its steps. */
export function startAt(run: Run, at: Micros): Start {
  const until = scenarioUntil(run, at);
  // The words of a stop would be shown again for a saved session, which has gone another way.
  const steps = until.steps.map((step) => ("show" in step ? { wait: "1us" } : step));
  return { seed: run.lab.seed, text: JSON.stringify({ ...until, steps }) };
}

/** Returns the scenario that declares a session's cluster and clients. */
export function scenarioOfStart({ text = "{}", tab }: Start): Scenario {
  const own = tab === undefined ? {} : fieldsOf(fieldsOf(readScenario(text).chapter)[tab]);
  const pointers = Object.entries(fieldsOf(own.set)).filter(([key]) => key.startsWith("/"));
  const settings = pointers.map(([pointer, value]) => `${pointer}=${JSON.stringify(value)}`);
  return scenarioOf({ text, variant: null, settings });
}

/** What a student can choose about a cluster. It holds for all topics. */
export interface Shape {
  readonly brokers: number;
  readonly controllers: number;
  /** 0 if the brokers have no racks. */
  readonly racks: number;
  readonly partitions: number;
  readonly replicas: number;
  readonly minIsr: number;
  readonly uncleanElection: boolean;
}

const topicsOf = ({ topics }: Scenario): JsonObject[] => (Array.isArray(topics) ? topics.map(fieldsOf) : []);

export function allowsUncleanElection(scenario: Scenario): boolean {
  const config = { ...fieldsOf(fieldsOf(scenario.cluster).config), ...fieldsOf(topicsOf(scenario)[0]?.config) };
  return String(config[UNCLEAN_ELECTION]) === "true";
}

/** Returns the start of a new cluster that has the topics, the clients and the other settings of `from`. */
export function reshaped(from: Start, shape: Shape): Start {
  const given = scenarioOfStart(from);
  const scenario = topicsOf(given).length > 0 ? given : PLAIN_SCENARIO;

  const ids = range(shape.brokers).map((index) => index + 1);
  const withRacks = () => Object.fromEntries(ids.map((id) => [id, { rack: RACK_NAMES[(id - 1) % shape.racks] }]));
  const config = fieldsOf(fieldsOf(scenario.cluster).config);
  // With fewer brokers than this, no group would ever get a coordinator.
  const offsetsReplicas = Math.min(shape.brokers, Number(config[OFFSETS_REPLICAS] ?? DEFAULT_OFFSETS_REPLICAS));
  const cluster = {
    ...fieldsOf(scenario.cluster),
    brokers: shape.racks === 0 ? shape.brokers : withRacks(),
    controllers: shape.controllers,
    config: { ...config, [OFFSETS_REPLICAS]: offsetsReplicas },
  };

  const topics = topicsOf(scenario).map(({ name, config }) => ({
    name,
    partitions: shape.partitions,
    replication_factor: shape.replicas,
    config: { ...fieldsOf(config), "min.insync.replicas": shape.minIsr, [UNCLEAN_ELECTION]: shape.uncleanElection },
  }));
  const clients = Object.fromEntries(
    Object.entries(fieldsOf(scenario.clients)).map(([name, client]) => [name, readingAll(fieldsOf(client), shape)]),
  );
  return { seed: from.seed, text: JSON.stringify({ cluster, topics, clients, steps: [WARM_UP] }) };
}

/** Lets a consumer that names its partitions read all those of the new shape. */
function readingAll(client: JsonObject, shape: Shape): JsonObject {
  const consumer = fieldsOf(client.consumer);
  if (!Array.isArray(consumer.partitions)) return client;
  const topics = new Set(consumer.partitions.map((name) => String(name).replace(/-\d+$/, "")));
  const partitions = [...topics].flatMap((topic) => range(shape.partitions).map((number) => `${topic}-${number}`));
  return { ...client, consumer: { ...consumer, partitions, from: "beginning" } };
}

const range = (length: number) => Array.from({ length }, (_, index) => index);
