/** What the cards of clients and groups say: letters on shelves in a small run, and otherwise counts. */

import { type LabelKey, label } from "../labels.ts";
import { formatCount } from "../run/format.ts";
import type { ShelfProps } from "./chip.tsx";
import { isIsolated } from "./cuts.ts";
import { isAway } from "./health.ts";
import { SMALL } from "./offset-scale.ts";
import type { Parts } from "./parts.ts";
import { SIZES } from "./plan.ts";
import type {
  ClusterState,
  ConsumerState,
  GroupState,
  NodeState,
  PartitionState,
  ProducerState,
  Status,
} from "./state.ts";
import { CHAR_WIDTH, countLabel, fitting, localName, statusWord, withKey } from "./text.ts";

export interface CardLine {
  readonly text: string;
  readonly kind: "alarm" | "reason" | "plain" | "list";
}

export interface Card {
  readonly name: string;
  /** Absent for a group, which is no process, and for a consumer that has a row too. */
  readonly status?: Status;
  readonly tag?: string;
  /** The most important first. */
  readonly lines: readonly CardLine[];
  readonly shelves?: readonly ShelfProps[];
  /** True if it is on the consumers' side. */
  readonly isReader?: boolean;
  /** True if it is drawn only where it can be started. */
  readonly awaitsStart?: boolean;
}

const MAX_NAME_BESIDE_ACKS = 9;
/** The width of a line of a card, in em of small text. */
const LINE_ROOM = (SIZES.cards - 1.2) / SMALL;

const GROUP_STATES: Readonly<Partial<Record<string, LabelKey>>> = {
  Stable: "picture.group.stable",
  Empty: "picture.group.empty",
  PreparingRebalance: "picture.group.rebalancing",
  CompletingRebalance: "picture.group.rebalancing",
  Assigning: "picture.group.rebalancing",
  Reconciling: "picture.group.rebalancing",
};

export const line = (kind: CardLine["kind"], text: string | false | undefined): CardLine[] =>
  text ? [{ kind, text }] : [];
const counted = (kind: CardLine["kind"], count: number | undefined, key: LabelKey) =>
  line(kind, !!count && countLabel(key, count));

/** Returns the width beside a card's name, in em of small text. */
const tagRoom = (name: string) => (SIZES.cards - 1.6 - name.length * CHAR_WIDTH) / SMALL;

export function cardsOf(state: ClusterState, parts: Parts): Card[] {
  const { producers, consumers, others = [], partitions, nodes } = state;
  // With letters, the cards of its members say all about a group.
  const groups = state.hasLetters ? [] : state.groups;
  const byName = new Map<string, PartitionState>();
  if (groups.length > 0) for (const partition of partitions) byName.set(partition.name, partition);
  return [
    ...producers.map((producer) => producerCard(producer, state, parts)),
    ...others.map(({ name, status, kind }) => ({ name, status, tag: kind === name ? undefined : kind, lines: [] })),
    ...groups.map((group) => groupCard(group, byName, nodes)),
    ...consumers.flatMap((consumer) => consumerCard(consumer, state, parts) ?? []),
  ];
}

function producerCard(producer: ProducerState, state: ClusterState, parts: Parts): Card {
  const { name, status, acks, letters, awaitsStart } = producer;
  const setting = acks !== undefined && parts.has("acks") ? `acks=${acks}` : undefined;
  if (letters === undefined) {
    const fitsTitle = name.length <= MAX_NAME_BESIDE_ACKS;
    return { name, status, tag: fitsTitle ? setting : undefined, lines: countsOf(producer, !fitsTitle && setting) };
  }

  const kind = setting === undefined ? label("picture.producer") : label("picture.producer.with_acks", { setting });
  const shelves: ShelfProps[] = [
    {
      kind: "acknowledged",
      title: label("picture.producer.acknowledged"),
      chips: letters.acknowledged.filter(({ isAssumed }) => !isAssumed),
    },
    {
      kind: "assumed",
      title: label("picture.producer.assumed"),
      chips: letters.acknowledged.filter(({ isAssumed }) => isAssumed),
    },
    { kind: "waiting", title: label("picture.producer.waiting"), chips: letters.waiting },
    { kind: "failed", title: label("picture.producer.failed"), chips: letters.failed },
  ];
  return { name, status, awaitsStart, shelves, lines: [...line("plain", kind), ...isolationLine(state, name)] };
}

function isolationLine(state: ClusterState, client: string): CardLine[] {
  return line("reason", isIsolated(state, client) && label("picture.link.isolated"));
}

function countsOf(
  { acks, acknowledged, waiting, waitsFor, ...producer }: ProducerState,
  setting: string | false | undefined,
): CardLine[] {
  // A few messages are always on their way. They become an alarm when something holds them up.
  const isStalled = waitsFor !== undefined || waiting >= 50;
  const done = acknowledged < 10_000 ? "picture.count.acknowledged" : "picture.count.acknowledged_short";
  return [
    ...counted("alarm", producer.lost, "picture.count.lost"),
    ...counted("alarm", producer.failed, "picture.count.failed"),
    ...counted("alarm", producer.indefinite, "picture.count.in_doubt"),
    ...line("reason", producer.error),
    ...(isStalled
      ? [...counted("alarm", waiting, "picture.count.waiting"), ...line("reason", waiting > 0 && waitsFor)]
      : []),
    ...line("plain", countLabel(acks === "0" ? "picture.count.sent" : done, acknowledged)),
    ...line("plain", setting),
    ...counted("plain", producer.retried, "picture.count.retried"),
    ...(isStalled || waiting < 2 ? [] : counted("plain", waiting, "picture.count.on_the_way")),
  ];
}

/** Without letters, a consumer has a row beneath the logs, and a card only to name what it has read. */
function readCard({ name, read = [] }: ConsumerState): Card | undefined {
  if (read.length === 0) return undefined;
  const names = read.map((letter) => withKey(letter, letter.label));
  return { name, tag: label("picture.consumer.has_read"), lines: line("list", names.join(", ")) };
}

function consumerCard(consumer: ConsumerState, state: ClusterState, parts: Parts): Card | undefined {
  const { name, status, group, letters, awaitsStart } = consumer;
  if (letters === undefined) return readCard(consumer);

  const isMember = status === "running" && group !== undefined;
  const offsets = state.groups.find((other) => other.name === group)?.offsetsPartition;
  const source = consumer.readsFrom;
  const lines = [
    ...line("plain", group === undefined ? label("picture.consumer") : label("picture.consumer.group", { group })),
    ...isolationLine(state, name),
    ...line("plain", isMember && assignmentText(consumer, state.partitions)),
    ...line("plain", source !== undefined && label("picture.consumer.source", { broker: source })),
    ...line(
      "reason",
      isMember && parts.has("offsets-topic") && offsets?.leader === null && label("picture.group.no_coordinator"),
    ),
  ];
  const { showsKeys } = letters;
  const done = letters.isSlow ? "picture.consumer.processed" : "picture.consumer.has_read";
  const shelves: ShelfProps[] = [
    { kind: "processed", title: label(done), chips: letters.processed, showsKeys },
    { kind: "working", title: label("picture.consumer.working"), chips: letters.working, showsKeys },
    { kind: "abandoned", title: label("picture.consumer.abandoned"), chips: letters.abandoned, showsKeys },
  ];
  return { name, status, awaitsStart, lines, shelves, isReader: true };
}

function assignmentText({ positions }: ConsumerState, partitions: readonly PartitionState[]): string {
  const own = partitions.filter(({ name }) => positions.some(({ partition }) => partition === name));
  if (own.length === 0 || partitions.some(({ topic }) => topic !== own[0].topic))
    return own.map(({ name }) => name).join(", ");
  const numbers = own.map(({ name }) => name.slice(name.lastIndexOf("-") + 1)).join(", ");
  return label("picture.consumer.partitions", { count: own.length, numbers });
}

/** The lag gets a line of its own where the card would cut it off. */
function lagLines(state: string, lag: string): CardLine[] {
  const both = fitting(LINE_ROOM, label("picture.group.state_and_lag", { state, lag }));
  const texts = both === "" ? [label("picture.group.lag", { lag }), state] : [both];
  return texts.flatMap((text) => line("plain", text));
}

function groupCard(
  group: GroupState,
  partitions: ReadonlyMap<string, PartitionState>,
  nodes: readonly NodeState[],
): Card {
  let lag = 0;
  for (const { partition, offset } of group.committed) {
    lag += Math.max(0, (partitions.get(partition)?.highWatermark ?? 0) - offset);
  }

  const { cluster } = group;
  const stateKey = GROUP_STATES[group.state];
  const state = stateKey === undefined ? group.state : label(stateKey);
  const coordinator = nodes.find(({ name }) => name === group.coordinator);
  const about = coordinator && {
    id: coordinator.id,
    broker: localName(coordinator.name, cluster),
    status: statusWord(coordinator.status),
  };
  const name = localName(group.name, cluster);
  return {
    name,
    tag:
      cluster === undefined
        ? label("picture.group")
        : fitting(tagRoom(name), label("picture.group.in_cluster", { cluster })) ||
          label("picture.group.in_cluster_short", { cluster }),
    lines: [
      ...counted("alarm", group.skipped, "picture.count.skipped"),
      ...counted("alarm", group.repeated, "picture.count.repeated"),
      ...line("reason", isAway(coordinator) && label("picture.group.coordinator_away", about)),
      ...(group.committed.length > 0 ? lagLines(state, formatCount(lag)) : line("plain", state)),
      ...line("plain", coordinator !== undefined && !isAway(coordinator) && label("picture.group.coordinator", about)),
    ],
  };
}
