/** Divides a snapshot into one block for each cluster, and decides which rows a block has. */

import { groupBy } from "./film/series.ts";
import { type Brokers, isAway, mostImportant } from "./health.ts";
import LIMITS from "./limits.json";
import { type Parts, USUAL_PARTS } from "./parts.ts";
import type { ClusterState, ConsumerState, GroupState, NodeState, PartitionState } from "./state.ts";
import { localName } from "./text.ts";

const MAX_BROKER_ROWS = LIMITS.brokers;
/** If some brokers must be left out anyway, fewer rows allow a legible font. */
const SELECTED_BROKER_ROWS = 12;
const MAX_READER_ROWS = 6;
/** More brokers than this get one line each, and leave room for the rows of groups only. */
export const MANY_BROKERS = 8;

/** A row beneath the brokers: a consumer, a group's committed offsets, or both if the group has one consumer. */
export interface ReaderRow {
  readonly consumer?: ConsumerState;
  readonly group?: GroupState;
}

export interface Block {
  readonly cluster?: string;
  readonly brokers: Brokers;
  /** The brokers that have a row, by rack. */
  readonly racks: readonly { readonly name?: string; readonly brokers: readonly NodeState[] }[];
  /** The ids of the brokers that have a row, from top to bottom. */
  readonly rows: readonly number[];
  readonly controllers: readonly NodeState[];
  readonly partitions: readonly PartitionState[];
  /** The length of the longest name of a partition. */
  readonly longestName: number;
  readonly readers: readonly ReaderRow[];
  readonly hiddenBrokers: number;
  readonly hiddenReaders: number;
}

/** The brokers of the partition named `focus` are the last to be left out. */
export function blocksOf(state: ClusterState, focus?: string, parts: Parts = USUAL_PARTS): Block[] {
  const clusters = [...new Set(state.nodes.map(({ cluster }) => cluster))];
  const cut = new Set(state.links.map(({ from }) => from));
  return clusters.map((cluster) => {
    const isHere = (item: { cluster?: string }) => (item.cluster ?? clusters[0]) === cluster;
    const nodes = state.nodes.filter(isHere);
    const brokers = nodes.filter(({ broker }) => broker);
    const isAffected = (node: NodeState) =>
      isAway(node) || !!node.fenced || !!node.faults?.length || cut.has(node.name);
    const groups = state.groups.filter(isHere);
    const ofUsers = clusters.length === 1 ? state.partitions : state.partitions.filter(isHere);
    const partitions = parts.has("offsets-topic") ? [...ofUsers, ...offsetsPartitions(groups)] : ofUsers;
    const shown = brokers.length <= MAX_BROKER_ROWS ? brokers : selectBrokers(brokers, partitions, focus, isAffected);
    const racks = [...groupBy(shown, ({ rack }) => (parts.has("racks") ? rack : undefined))];
    // With letters, consumers have cards.
    const rows = state.hasLetters
      ? readerRows(
          groups.filter(({ committed }) => committed.length > 0),
          [],
        )
      : readerRows(groups, state.consumers.filter(isHere));
    const matters = ({ group, consumer }: ReaderRow) => group !== undefined || consumer?.status !== "running";
    const ofGroups = Math.max(1, rows.filter(({ group }) => group !== undefined).length);
    const readers =
      shown.length > MANY_BROKERS
        ? mostImportant(rows, Math.min(2, ofGroups), ({ group }) => group !== undefined)
        : mostImportant(rows, MAX_READER_ROWS, matters);
    return {
      cluster,
      brokers: new Map(brokers.map((node) => [node.id, node])),
      racks: racks.map(([name, brokers]) => ({ name, brokers })),
      rows: racks.flatMap(([, brokers]) => brokers.map(({ id }) => id)),
      controllers: nodes.filter(({ controller }) => controller !== undefined),
      partitions,
      longestName: partitions.reduce((most, { name }) => Math.max(most, localName(name, cluster).length), 0),
      readers,
      hiddenBrokers: brokers.length - shown.length,
      hiddenReaders: rows.length - readers.length,
    };
  });
}

/** Several groups may share one. */
function offsetsPartitions(groups: readonly GroupState[]): PartitionState[] {
  const all = groups.flatMap(({ offsetsPartition }) => offsetsPartition ?? []);
  return [...new Map(all.map((partition) => [partition.name, partition])).values()];
}

function selectBrokers(
  brokers: readonly NodeState[],
  partitions: readonly PartitionState[],
  focus: string | undefined,
  isAffected: (node: NodeState) => boolean,
): NodeState[] {
  const replicas = partitions.find(({ name }) => name === focus)?.replicas ?? [];
  const rank = (node: NodeState) => (replicas.some(({ broker }) => broker === node.id) ? 0 : isAffected(node) ? 1 : 2);
  const kept = brokers.toSorted((a, b) => rank(a) - rank(b)).slice(0, SELECTED_BROKER_ROWS);
  return brokers.filter((node) => kept.includes(node));
}

function readerRows(groups: readonly GroupState[], consumers: readonly ConsumerState[]): ReaderRow[] {
  const ofGroups = groups.flatMap((group): ReaderRow[] => {
    const members = consumers.filter((consumer) => consumer.group === group.name);
    if (members.length === 1) return [{ group, consumer: members[0] }];
    return [...members.map((consumer) => ({ consumer })), { group }];
  });
  const others = consumers.filter((consumer) => !groups.some(({ name }) => name === consumer.group));
  return [...ofGroups, ...others.map((consumer) => ({ consumer }))];
}
