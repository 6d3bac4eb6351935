/** The five settings that a class asks about most. Each is switched for all clients or topics that have it. */

import type { Run } from "../run/run.ts";
import { createReplay, whatIfLabels } from "./branch.ts";
import { isJsonObject, type Json, type JsonObject, type Scenario, scenarioOf } from "./scenario.ts";

export interface Switch {
  readonly key: string;
  readonly values: readonly string[];
  /** Null if the clients or topics differ. */
  readonly value: string | null;
}

type Config = JsonObject;

interface Setting {
  readonly key: string;
  /** The kind of client that has it, or "topic". */
  readonly of: "producer" | "consumer" | "topic";
  readonly values: readonly string[];
  /** Returns the value in effect. */
  readonly read: (config: Config) => string;
  /** Returns the settings that must change with it, because Kafka refuses the combination. */
  readonly implies?: (value: string, config: Config) => Config;
}

const acksOf = ({ acks = "all" }: Config) => (String(acks) === "-1" ? "all" : String(acks));

/** Unless it is set, idempotence is on where the other settings allow it. */
function idempotenceOf(config: Config): string {
  return String(config["enable.idempotence"] ?? (acksOf(config) === "all" && String(config.retries) !== "0"));
}

function requiredForIdempotence(config: Config): Config {
  const inFlight = "max.in.flight.requests.per.connection";
  return {
    ...(acksOf(config) === "all" ? {} : { acks: "all" }),
    ...(String(config.retries) === "0" ? { retries: "2147483647" } : {}),
    ...(Number(config[inFlight]) > 5 ? { [inFlight]: "5" } : {}),
  };
}

const plain = (key: string, of: Setting["of"], values: readonly string[]): Setting => ({
  key,
  of,
  values,
  read: (config) => String(config[key] ?? values[0]),
});

const SETTINGS: readonly Setting[] = [
  {
    key: "acks",
    of: "producer",
    values: ["0", "1", "all"],
    read: acksOf,
    implies: (value, config): Config =>
      value !== "all" && String(config["enable.idempotence"]) === "true" ? { "enable.idempotence": "false" } : {},
  },
  plain("min.insync.replicas", "topic", ["1", "2", "3"]),
  plain("unclean.leader.election.enable", "topic", ["false", "true"]),
  {
    key: "enable.idempotence",
    of: "producer",
    values: ["false", "true"],
    read: idempotenceOf,
    implies: (value, config) => (value === "true" ? requiredForIdempotence(config) : {}),
  },
  plain("isolation.level", "consumer", ["read_uncommitted", "read_committed"]),
];

/** Returns the switches that apply to a scenario, with their values at its start. */
export function switchesOf(scenario: Scenario): Switch[] {
  return SETTINGS.flatMap(({ key, of, values, read }) => {
    const found = new Set<string>();
    mapConfigs(scenario, of, (own, inherited) => {
      found.add(read({ ...inherited, ...own }));
      return own;
    });
    if (found.size === 0) return [];
    return [{ key, values: [...new Set([...values, ...found])], value: found.size === 1 ? [...found][0] : null }];
  });
}

/** Returns the scenario that repeats the actions of a run with another value of a setting. */
export function withSwitch(run: Run, key: string, value: string): Scenario {
  const { of, implies } = SETTINGS.find((setting) => setting.key === key) ?? SETTINGS[0];
  const before = scenarioOf(run.lab);
  const changed: Record<string, Json> = { [key]: value };
  const change = (own: Config) => {
    const implied = implies?.(value, own) ?? {};
    Object.assign(changed, implied);
    return { ...own, ...implied, [key]: value };
  };
  const switched = mapConfigs(before, of, change);
  // Earlier switches stay in the list of changes, unless this one overrides them.
  const isKept = (mark: string) => /^[a-z.]+=\w+$/.test(mark) && !(mark.split("=")[0] in changed);
  const marks = [...whatIfLabels(before).filter(isKept), ...Object.entries(changed).map((entry) => entry.join("="))];
  const { steps, what_if, finally: end } = createReplay(run, marks);
  return { ...switched, steps, what_if, finally: end };
}

/** Replaces the `config` of each client of a kind, or of each topic. `inherited` is that of the topic's cluster. */
function mapConfigs(scenario: Scenario, of: Setting["of"], map: (own: Config, inherited: Config) => Config): Scenario {
  const withConfig = (holder: Json, inherited: Config = {}) => ({
    ...objectIn(holder),
    config: map(objectIn(objectIn(holder).config), inherited),
  });
  if (of !== "topic") {
    const withClient = (client: JsonObject) => (of in client ? { ...client, [of]: withConfig(client[of]) } : client);
    return scenario.clients === undefined
      ? scenario
      : { ...scenario, clients: mapValues(scenario.clients, withClient) };
  }
  const withTopics = (holder: JsonObject, cluster: Json | undefined): JsonObject => {
    if (!Array.isArray(holder.topics)) return holder;
    return {
      ...holder,
      topics: holder.topics.map((topic: Json) => withConfig(topic, objectIn(objectIn(cluster).config))),
    };
  };
  if (scenario.clusters === undefined) return withTopics(scenario, scenario.cluster) as Scenario;
  return { ...scenario, clusters: mapValues(scenario.clusters, (cluster) => withTopics(cluster, cluster)) };
}

function objectIn(value: Json | undefined): JsonObject {
  return isJsonObject(value) ? value : {};
}

function mapValues(object: Json, map: (value: JsonObject) => JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(objectIn(object)).map(([key, value]) => [key, map(objectIn(value))]));
}
