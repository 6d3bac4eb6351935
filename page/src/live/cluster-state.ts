/** Builds the snapshot that the cluster view draws from the model of a live cluster. */

import type {
  ClusterState,
  ConsumerState,
  LinkFault,
  LogState,
  PartitionState,
  ProducerState,
  RecordState,
} from "../cluster/state.ts";
import { shorten } from "../cluster/text.ts";
import type { Log, Message, Shown } from "./api.ts";
import { type LivePartition, type Model, NO_COORDINATOR } from "./model.ts";

/** The last records of partitions, by their names. */
export type Tails = ReadonlyMap<string, readonly Message[]>;

export function clusterStateOf(
  model: Model,
  partitions: readonly LivePartition[],
  tails: Tails,
  own: ProducerState | null,
): ClusterState {
  const shown = new Set(partitions.map(({ name }) => name));
  const taken = new Set([...model.nodes.map(({ name }) => name), ...(own === null ? [] : [own.name])]);
  const clientNames = new Map<string, string[]>();
  // Clients choose their ids, so several can have the same one, also that of a node.
  const nameFor = (clientId: string) => {
    const base = shorten(clientId, 40) || "no client.id";
    let name = base;
    for (let number = 2; taken.has(name); number++) name = `${base} (${number})`;
    taken.add(name);
    clientNames.set(clientId, [...(clientNames.get(clientId) ?? []), name]);
    return name;
  };
  const producers = (model.producers ?? []).map(
    ({ client_id, connected, acks, acknowledged, waiting, error }): ProducerState => ({
      name: nameFor(client_id),
      status: connected ? "running" : "stopped",
      acks: acks < 0 ? "all" : String(acks),
      // Only the client knows which of its attempts was the last.
      ...{ acknowledged, waiting, failed: 0, lost: 0, error: error ?? undefined },
    }),
  );
  const groups = model.groups.flatMap((group) => {
    const offsets = group.offsets.map(({ topic, partition, offset }) => ({
      partition: `${topic}-${partition}`,
      offset,
    }));
    const names = [...offsets.map(({ partition }) => partition), ...group.members.flatMap((it) => it.assignment)];
    const committed = offsets.filter(({ partition }) => shown.has(partition));
    const isRelevant = names.length === 0 ? group.members.length > 0 : names.some((name) => shown.has(name));
    return isRelevant ? [{ ...group, committed }] : [];
  });
  const consumers = groups.flatMap(({ group, members }) =>
    members.map(
      ({ client_id, assignment }): ConsumerState => ({
        name: nameFor(client_id),
        status: "running",
        group,
        positions: assignment.filter((name) => shown.has(name)).map((partition) => ({ partition, offset: null })),
      }),
    ),
  );
  return {
    nodes: model.nodes.map(({ name, id, rack, broker, controller, status, fenced, failure }) => ({
      ...{ name, id, broker, status, fenced, rack: rack ?? undefined },
      controller: !controller ? undefined : id === model.controller ? "active" : "voter",
      faults: failure === null ? undefined : ["failed"],
    })),
    partitions: partitions.map((partition) => partitionState(partition, tails.get(partition.name) ?? [])),
    producers: [...(own === null ? [] : [own]), ...producers],
    consumers,
    groups: groups.map(({ group, state, coordinator, committed }) => ({
      ...{ name: group, state, committed },
      coordinator: state === NO_COORDINATOR ? undefined : `broker-${coordinator}`,
    })),
    links: linkFaults(model, clientNames),
  };
}

function partitionState(partition: LivePartition, tail: readonly Message[]): PartitionState {
  const { name, topic, leader, leader_epoch, isr, replicas, logs, highWatermark } = partition;
  const leading = partition.leaderLog?.leading;
  const isHeldBack = leading !== undefined && leading.last_stable_offset < leading.high_watermark;
  return {
    ...{ name, topic, leader, isr, highWatermark },
    epoch: leader_epoch,
    minIsr: leading?.min_isr,
    lastStableOffset: isHeldBack ? leading.last_stable_offset : undefined,
    transactions: tail.flatMap(({ offset, transaction: state }) =>
      state === "open" || state === "aborted" ? [{ first: offset, next: offset + 1, state }] : [],
    ),
    replicas: replicas.map((broker) => {
      const log = logs.find((known) => known.broker === broker);
      const staleLeader = broker !== leader && log?.leading !== undefined && log.leading.epoch < leader_epoch;
      return { broker, log: log && logState(log, tail), staleLeader };
    }),
  };
}

function logState({ start, end, epochs: starts }: Log, tail: readonly Message[]): LogState {
  const ranges = starts.map(([epoch, first], index) => ({ epoch, first, next: starts[index + 1]?.[1] ?? end }));
  const epochs = ranges.filter(({ first, next }) => first < next);
  const recordAt = (offset: number) => {
    // The tail is from one replica. Another has the same record only if it is of the same epoch.
    const epoch = epochs.findLast(({ first }) => first <= offset)?.epoch;
    const message = tail.find((known) => known.offset === offset && known.leader_epoch === epoch);
    return message && recordState(message);
  };
  return { start, end, epochs, recordAt };
}

function recordState({ key, value, transaction }: Message): RecordState {
  if (transaction === "commit_marker") return { marker: "commit" };
  if (transaction === "abort_marker") return { marker: "abort" };
  const text = (shown: Shown | null) => shown && (shown.binary ? `0x${shown.text}` : shown.text);
  return { key: text(key), value: text(value) };
}

/** Merges the two directions of a fault. Its end with more faulty links comes first, so that cuts are grouped. */
function linkFaults({ links, nodes }: Model, clientNames: ReadonlyMap<string, readonly string[]>): LinkFault[] {
  const named = new Set(links.flatMap(({ from, to }) => [from, to]));
  const namesOf = (end: string): readonly string[] => {
    if (end === "*") return [...clientNames].flatMap(([id, names]) => (named.has(`client:${id}`) ? [] : names));
    if (end.startsWith("client:")) return clientNames.get(end.slice("client:".length)) ?? [];
    return nodes.some(({ name }) => name === end) ? [end] : [];
  };
  const degree = (end: string) => links.filter(({ from, to }) => from === end || to === end).length;
  return links.flatMap(({ from, to, cut }) => {
    const oneWay = !links.some((back) => back.from === to && back.to === from && back.cut === cut);
    if (!oneWay && (degree(to) - degree(from) || (from < to ? -1 : 1)) > 0) return [];
    const kind = cut ? "cut" : "slow";
    return namesOf(from).flatMap((a) => namesOf(to).map((b) => ({ from: a, to: b, kind, oneWay }) as const));
  });
}
