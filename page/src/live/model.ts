/** The cluster as the live page knows it: the last overview, with what a busy or dead node has left out of it. */

import type { Group, Log, Overview, Partition, Topic } from "./api.ts";

export interface LivePartition extends Partition {
  readonly name: string;
  readonly topic: string;
  /** The log of the leader, if that is alive and has taken its role. */
  readonly leaderLog?: Log;
  /** The leader's, or else the last ones known. */
  readonly start?: number;
  readonly highWatermark?: number;
}

export interface LiveTopic extends Topic {
  readonly partitions: readonly LivePartition[];
}

export interface Model extends Overview {
  readonly topics: readonly LiveTopic[];
  readonly partitions: ReadonlyMap<string, LivePartition>;
}

/** The state of a group that is known only from an earlier overview. */
export const NO_COORDINATOR = "No coordinator";

export function modelOf(overview: Overview, last: Model | null): Model {
  const silent = overview.nodes.filter(({ responded }) => !responded);
  const busy = new Set(silent.filter(({ status }) => status === "running").map(({ id }) => id));
  const known = new Map(last?.topics.map((topic) => [topic.id, topic]));
  const topics = overview.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((partition) =>
      livePartition(topic.name, partition, known.get(topic.id)?.partitions[partition.partition], busy),
    ),
  }));
  const present = new Set(overview.groups.map(({ group }) => group));
  const missing = (last?.groups ?? [])
    .filter(({ group, coordinator }) => !present.has(group) && silent.some(({ id }) => id === coordinator))
    .map((group) => (busy.has(group.coordinator) ? group : { ...group, state: NO_COORDINATOR }));
  const wasBusy = last?.controller != null && busy.has(last.controller);
  return {
    ...overview,
    controller: overview.controller ?? (wasBusy ? last.controller : null),
    topics,
    groups: [...overview.groups, ...missing].sort((a, b) => a.group.localeCompare(b.group)),
    partitions: new Map(topics.flatMap(({ partitions }) => partitions.map((partition) => [partition.name, partition]))),
  };
}

function livePartition(
  topic: string,
  partition: Partition,
  last: LivePartition | undefined,
  busy: ReadonlySet<number>,
): LivePartition {
  const logs = [...partition.logs, ...(last?.logs.filter(({ broker }) => busy.has(broker)) ?? [])];
  const leaderLog = logs.find(({ broker, leading }) => broker === partition.leader && leading !== undefined);
  return {
    ...partition,
    name: `${topic}-${partition.partition}`,
    topic,
    logs,
    leaderLog,
    start: leaderLog?.start ?? last?.start,
    highWatermark: leaderLog?.leading?.high_watermark ?? last?.highWatermark,
  };
}

export const isOffline = ({ leader }: Partition) => leader === null;

/** As in Kafka's metric, a partition without a leader is offline and not under-replicated. */
export const isUnderReplicated = ({ leader, isr, replicas }: Partition) =>
  leader !== null && isr.length < replicas.length;

export const isBelowMinIsr = ({ isr, leaderLog }: LivePartition) => isr.length < (leaderLog?.leading?.min_isr ?? 0);

/**
 * Returns the number of offsets that consumers can read. Compaction and markers make it more than the messages.
 * It is unknown until the page has seen a leader.
 */
export const lengthOf = ({ start = 0, highWatermark }: LivePartition) =>
  highWatermark === undefined ? undefined : Math.max(0, highWatermark - start);

export const sum = <T>(items: readonly T[], value: (item: T) => number) =>
  items.reduce((total, item) => total + value(item), 0);

/** Returns undefined if any of the values is unknown. */
export const sumIfKnown = <T>(items: readonly T[], value: (item: T) => number | undefined) =>
  items.some((item) => value(item) === undefined) ? undefined : sum(items, (item) => value(item) ?? 0);

export const userPartitions = ({ topics }: Model) =>
  topics.flatMap(({ internal, partitions }) => (internal ? [] : partitions));

/** A line of `kafka-consumer-groups --describe`. */
export interface GroupRow {
  readonly partition: string;
  readonly committed?: number;
  readonly end?: number;
  /** Unknown without a committed offset. */
  readonly lag?: number;
  readonly clientId?: string;
}

export function groupRows(model: Model, { offsets, members }: Group): GroupRow[] {
  const committed = new Map(offsets.map(({ topic, partition, offset }) => [`${topic}-${partition}`, offset]));
  const owners = new Map(members.flatMap(({ assignment, client_id }) => assignment.map((name) => [name, client_id])));
  const names = [...new Set([...committed.keys(), ...owners.keys()])].sort(BY_NUMBER.compare);
  return names.map((partition) => {
    const [offset, end] = [committed.get(partition), model.partitions.get(partition)?.highWatermark];
    const lag = offset === undefined || end === undefined ? undefined : Math.max(0, end - offset);
    return { partition, committed: offset, end, lag, clientId: owners.get(partition) };
  });
}

const BY_NUMBER = new Intl.Collator("en", { numeric: true });

/** Returns undefined if the lag of no partition is known. */
export function lagOf(model: Model, group: Group): number | undefined {
  const lags = groupRows(model, group).flatMap(({ lag }) => lag ?? []);
  return lags.length === 0 ? undefined : sum(lags, (lag) => lag);
}
