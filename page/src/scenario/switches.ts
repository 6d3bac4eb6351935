/** The five settings that a class asks about most. Each is switched for all clients or topics that have it. */

import { isJsonObject, type Json, type JsonObject, type Scenario } from "./scenario.ts";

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
    const found = new Set(configsOf(scenario, of).map(({ config }) => read(config)));
    if (found.size === 0) return [];
    return [{ key, values: [...new Set([...values, ...found])], value: found.size === 1 ? [...found][0] : null }];
  });
}

/**
 * Returns the arguments of `--what-if` that switch a setting. They are pointers, because the name of a setting would also
 * reach transactional producers and Kafka's internal topics.
 */
export function switchChanges(scenario: Scenario, key: string, value: string): string[] {
  const { of, read, implies } = SETTINGS.find((setting) => setting.key === key) ?? SETTINGS[0];
  const differing = configsOf(scenario, of).filter(({ config }) => read(config) !== value);
  return differing.flatMap(({ pointer, config }) =>
    Object.entries({ [key]: value, ...implies?.(value, config) }).map(([name, to]) => `${pointer}/${name}=${to}`),
  );
}

/** Returns the `config` of each client of a kind, or of each topic with the defaults of its cluster. */
function configsOf(scenario: Scenario, of: Setting["of"]): { readonly pointer: string; readonly config: Config }[] {
  const configIn = (holder: Json | undefined) => objectIn(objectIn(holder).config);
  if (of !== "topic") {
    const clients = childrenOf("/clients", scenario.clients).filter(({ child }) => of in child);
    return clients.map(({ pointer, child }) => ({ pointer: `${pointer}/${of}/config`, config: configIn(child[of]) }));
  }

  const only = { pointer: "", child: { ...objectIn(scenario.cluster), topics: scenario.topics } };
  const clusters = scenario.clusters === undefined ? [only] : childrenOf("/clusters", scenario.clusters);
  return clusters.flatMap(({ pointer, child: cluster }) =>
    (Array.isArray(cluster.topics) ? cluster.topics : []).map((topic: Json, index) => ({
      pointer: `${pointer}/topics/${index}/config`,
      config: { ...configIn(cluster), ...configIn(topic) },
    })),
  );
}

function childrenOf(parent: string, object: Json | undefined): { pointer: string; child: JsonObject }[] {
  return Object.entries(objectIn(object)).map(([key, child]) => ({
    pointer: `${parent}/${key.replaceAll("~", "~0").replaceAll("/", "~1")}`,
    child: objectIn(child),
  }));
}

function objectIn(value: Json | undefined): JsonObject {
  return isJsonObject(value) ? value : {};
}
