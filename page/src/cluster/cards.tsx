/** The cards of producers, groups and other clients. */

import { formatCount } from "../run/format.ts";
import { Actor } from "./actor.tsx";
import { isAway, mostImportant } from "./health.ts";
import { SMALL } from "./offset-scale.ts";
import { type Plan, SIZES } from "./plan.ts";
import type { ClusterState, GroupState, NodeState, PartitionState, ProducerState, Status } from "./state.ts";
import { CHAR_WIDTH, classes, fitting, localName, STATUS_TEXT, shortenNumbered } from "./text.ts";
import { portOf } from "./wires.tsx";

interface CardLine {
  readonly text: string;
  readonly kind: "alarm" | "reason" | "plain";
}

export interface Card {
  readonly name: string;
  /** Absent for a group, which is no process. */
  readonly status?: Status;
  readonly tag?: string;
  /** The most important first. */
  readonly lines: readonly CardLine[];
}

const MAX_NAME_BESIDE_ACKS = 9;

const line = (kind: CardLine["kind"], text: string | false | undefined): CardLine[] => (text ? [{ kind, text }] : []);
const counted = (kind: CardLine["kind"], count: number | undefined, what: string) =>
  line(kind, !!count && `${formatCount(count)} ${what}`);

/** Returns the width beside a card's name, in em of small text. */
const tagRoom = (name: string) => (SIZES.cards - 1.6 - name.length * CHAR_WIDTH) / SMALL;

export function cardsOf({ producers, others = [], groups, partitions, nodes }: ClusterState): Card[] {
  const byName = new Map<string, PartitionState>();
  if (groups.length > 0) for (const partition of partitions) byName.set(partition.name, partition);
  return [
    ...producers.map(producerCard),
    ...others.map(({ name, status, kind }) => ({ name, status, tag: kind === name ? undefined : kind, lines: [] })),
    ...groups.map((group) => groupCard(group, byName, nodes)),
  ];
}

function producerCard({ name, status, acks, waiting, waitsFor, ...producer }: ProducerState): Card {
  // A few messages are always on their way. They become an alarm when something holds them up.
  const isStalled = waitsFor !== undefined || waiting >= 50;
  const setting = acks === undefined ? undefined : `acks=${acks}`;
  const fitsTitle = name.length <= MAX_NAME_BESIDE_ACKS;
  const wait = waiting === 1 ? "waits" : "wait";
  return {
    name,
    status,
    tag: fitsTitle ? setting : undefined,
    lines: [
      ...counted("alarm", producer.lost, "lost"),
      ...counted("alarm", producer.failed, "failed"),
      ...counted("alarm", producer.indefinite, "in doubt"),
      ...line("reason", producer.error),
      ...(isStalled ? [...counted("alarm", waiting, wait), ...line("reason", waiting > 0 && waitsFor)] : []),
      ...line(
        "plain",
        `${formatCount(producer.acknowledged)} ${acks === "0" ? "sent" : producer.acknowledged < 10_000 ? "acknowledged" : "acked"}`,
      ),
      ...line("plain", !fitsTitle && setting),
      ...counted("plain", producer.retried, "sent again"),
      ...(isStalled || waiting < 2 ? [] : counted("plain", waiting, "on the way")),
    ],
  };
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
  const states: Record<string, string> = {
    Stable: "stable",
    Empty: "no members",
    PreparingRebalance: "rebalancing",
    CompletingRebalance: "rebalancing",
    Assigning: "rebalancing",
    Reconciling: "rebalancing",
  };
  const state = states[group.state] ?? group.state;
  const coordinator = nodes.find(({ name }) => name === group.coordinator);
  const name = localName(group.name, group.cluster);
  const room = tagRoom(name);
  return {
    name,
    tag: group.cluster === undefined ? "group" : fitting(room, `group in ${group.cluster}`) || `in ${group.cluster}`,
    lines: [
      ...counted("alarm", group.skipped, "skipped"),
      ...counted("alarm", group.repeated, "repeated"),
      ...line(
        "reason",
        isAway(coordinator) &&
          `coordinator ${localName(coordinator?.name ?? "", group.cluster)} is ${coordinator?.status}`,
      ),
      ...line("plain", group.committed.length > 0 ? `${state}, lag ${formatCount(lag)}` : state),
      ...line("plain", coordinator !== undefined && !isAway(coordinator) && `coordinator: ${coordinator.id}`),
    ],
  };
}

function heightOf({ kind, text }: CardLine): number {
  if (kind !== "reason") return kind === "alarm" ? 1.3 : 1;
  return 0.9 * Math.ceil((text.length * CHAR_WIDTH * (text.includes("_") ? 1 : SMALL)) / (SIZES.cards - 1.2));
}

/** Returns the lines of each card that fit. Cards above each other share their room, and trouble gets it first. */
function fittingLines(cards: readonly Card[], { beside, cardLines }: Plan): CardLine[][] {
  const all = cards.map(({ status, lines }) => [
    ...line(status === "dead" || status === "paused" ? "reason" : "plain", status && STATUS_TEXT[status]),
    ...lines,
  ]);
  const rooms = beside ? [cards.length * (cardLines - 1)] : cards.map(() => cardLines - 0.6);
  const wanted = all.flatMap((lines, card) =>
    lines.map((line, index) => ({ line, room: beside ? 0 : card, rank: index + (line.kind === "plain" ? 10 : 0) })),
  );
  const kept = new Set<CardLine>();
  for (const { line, room } of wanted.sort((a, b) => a.rank - b.rank)) {
    rooms[room] -= heightOf(line);
    if (rooms[room] >= 0) kept.add(line);
  }
  return all.map((lines) => lines.filter((line) => kept.has(line)));
}

/** A long alarm shrinks to fit its card. */
const alarmStyle = (text: string) => `font-size:${Math.max(SMALL, Math.min(1.35, 14.5 / text.length)).toFixed(2)}em`;

/** Lets a name such as NOT_ENOUGH_REPLICAS wrap after its underscores. */
function breakable(text: string) {
  if (!text.includes("_")) return text;
  return text.split(/(?<=_)/).flatMap((part, index) => (index === 0 ? part : [<wbr key={index} />, part]));
}

export function Cards({ cards, plan, cutOff }: { cards: readonly Card[]; plan: Plan; cutOff: ReadonlySet<string> }) {
  const isAlarming = ({ lines }: Card) => lines.some(({ kind }) => kind === "alarm");
  const shown = mostImportant(cards, plan.cards, isAlarming);
  const shownLines = fittingLines(shown, plan);
  return (
    <div class="cv-cards" style={`--per-row:${plan.cardsPerRow}`}>
      {shown.map((card, index) => {
        const { name, status, tag, lines } = card;
        const body = (
          <>
            <span class="cv-title">
              <b>{/-\d+$/.test(name) ? shortenNumbered(name, 13) : name}</b> <small>{tag}</small>
            </span>
            {shownLines[index].map(({ kind, text }, line) => (
              <span key={line} class={`cv-${kind}`} style={kind === "alarm" ? alarmStyle(text) : ""}>
                {breakable(text)}
              </span>
            ))}
          </>
        );
        if (status === undefined) {
          return (
            <div
              key={`${tag} ${name}`}
              class="cv-card cv-group"
              title={[name, ...lines.map(({ text }) => text)].join(", ")}
            >
              {body}
            </div>
          );
        }
        return (
          <div
            key={name}
            class={classes(
              "cv-box",
              `cv-${status}`,
              lines.length > 0 && "cv-producer",
              cutOff.has(name) && "cv-cut-off",
            )}
            data-port={portOf(name)}
          >
            <Actor
              name={name}
              class="cv-card"
              about={[tag, status, cutOff.has(name) && "link cut", ...lines.map(({ text }) => text)]}
            >
              {body}
            </Actor>
          </div>
        );
      })}
    </div>
  );
}
