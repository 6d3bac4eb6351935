/** The sentence on the present state of a live cluster, and the lines on what has changed. */

import { listSome, shorten } from "../cluster/text.ts";
import { formatList, pluralize } from "../run/format.ts";
import {
  isBelowMinIsr,
  isOffline,
  isUnderReplicated,
  type LivePartition,
  type Model,
  userPartitions,
} from "./model.ts";

export interface Headline {
  readonly summary: string;
  readonly warning: string;
  readonly detail: string;
}

const are = (count: number) => (count === 1 ? "is" : "are");
const have = (count: number) => (count === 1 ? "has" : "have");
const named = (partitions: readonly LivePartition[]) =>
  partitions.length === 1 ? shorten(partitions[0].name, 40) : pluralize(partitions.length, "partition");

export function headlineOf(model: Model): Headline {
  const brokers = model.nodes.filter(({ broker }) => broker);
  const broken = model.nodes.filter(({ status }) => status !== "running");
  const statuses = [...new Set(broken.map(({ status }) => status))];
  const summary = statuses.map((status) => {
    const names = broken.filter((node) => node.status === status).map(({ name }) => name);
    return `${names.length > 2 ? `${names.length} nodes` : formatList(names)} ${are(names.length)} ${status}.`;
  });
  const running = brokers.length === 1 ? "The broker runs." : `All ${brokers.length} brokers run.`;
  return { summary: summary.join(" ") || running, ...conditionOf(model) };
}

/** Describes the worst thing that is true. Internal topics are named only if the users' are healthy. */
function conditionOf(model: Model): Omit<Headline, "summary"> {
  const [own, all] = [userPartitions(model), [...model.partitions.values()]];
  const controller = model.nodes.find(({ id }) => id === model.controller);
  if (controller === undefined || controller.status === "paused") {
    return {
      warning: controller === undefined ? "No controller is active." : "The active controller does not run.",
      detail: "Leaders go on serving, but no leader, ISR or topic can change until a controller is active and runs.",
    };
  }
  const offline = own.filter(isOffline);
  if (offline.length > 0) {
    return {
      warning: `${named(offline)} ${have(offline.length)} no leader.`,
      detail: "A partition without a leader is offline: clients can neither write nor read it.",
    };
  }
  const unnoticed = model.nodes.filter(
    ({ broker, fenced, status }) => broker && !fenced && (status === "dead" || status === "paused"),
  );
  if (unnoticed.length > 0) {
    const led = own.filter(({ leader }) => unnoticed.some(({ id }) => id === leader));
    return {
      warning: led.length > 0 ? `${named(led)} ${have(led.length)} no leader that runs.` : "",
      detail: `The controller has not fenced ${listSome(
        unnoticed.map(({ name }) => name),
        3,
      )} yet. It does so after broker.session.timeout.ms without a heartbeat.`,
    };
  }
  const below = own.filter(isBelowMinIsr);
  if (below.length > 0) {
    return {
      warning: `${named(below)} ${are(below.length)} below min.insync.replicas.`,
      detail: "Writes with acks=all are refused there, and the high watermark does not move.",
    };
  }
  const under = own.filter(isUnderReplicated);
  if (under.length > 0) {
    const out = new Set(under.flatMap(({ replicas, isr }) => replicas.filter((id) => !isr.includes(id))));
    return {
      warning: `${named(under)} ${are(under.length)} under-replicated.`,
      detail: `Out of an ISR: ${out.size === 1 ? "broker" : "brokers"} ${formatList([...out].sort((a, b) => a - b))}. Every partition of your topics has a leader.`,
    };
  }
  const internal = all.filter((partition) => isOffline(partition) || isUnderReplicated(partition));
  const state =
    own.length === 0
      ? "There is no topic yet. Create one, or connect a client."
      : `${pluralize(own.length, "partition")}, each with a leader and all its replicas in the ISR.`;
  return {
    warning: model.links.some(({ cut }) => cut) ? "The network has a cut." : "",
    detail:
      internal.length === 0
        ? state
        : `${state} Replicas are missing in ${pluralize(internal.length, "internal partition")}.`,
  };
}

/** Above this number, the changes of partitions in one overview are counted and not listed. */
const MAX_LISTED = 8;

/** Describes the differences between two overviews. */
export function changesOf(before: Model, after: Model): string[] {
  const lines: string[] = [];
  for (const node of after.nodes) {
    const old = before.nodes.find(({ id }) => id === node.id);
    if (old?.status !== node.status)
      lines.push(`${node.name} is ${node.status}${node.failure ? `: ${node.failure}` : ""}`);
    if (old?.fenced !== node.fenced) lines.push(`${node.name} is ${node.fenced ? "fenced" : "unfenced"}`);
  }
  if (before.controller !== after.controller) {
    const active = after.nodes.find(({ id }) => id === after.controller);
    const role = active?.broker ? "the active controller" : "active";
    lines.push(active === undefined ? "No controller is active" : `${active.name} is ${role}`);
  }
  const lacks = (model: Model, id: string) => !model.topics.some((topic) => topic.id === id);
  lines.push(...before.topics.filter(({ id }) => lacks(after, id)).map(({ name }) => `Topic ${name} is deleted`));
  lines.push(...after.topics.filter(({ id }) => lacks(before, id)).map(({ name }) => `Topic ${name} is created`));
  const changed = userPartitions(after).flatMap((now) => partitionChange(before.partitions.get(now.name), now));
  lines.push(...(changed.length > MAX_LISTED ? [`${changed.length} partitions have a new leader or ISR`] : changed));
  for (const { group, state, members } of after.groups) {
    const old = before.groups.find((known) => known.group === group);
    if (old?.state !== state || old.members.length !== members.length) {
      lines.push(`Group ${shorten(group, 60)}: ${state}, ${pluralize(members.length, "member")}`);
    }
  }
  const cuts = ({ links }: Model) => links.filter(({ cut }) => cut).length;
  if (cuts(before) !== cuts(after)) lines.push(cuts(after) > cuts(before) ? "Links are cut" : "Links are healed");
  return lines;
}

function partitionChange(old: LivePartition | undefined, { name, leader, isr }: LivePartition): string[] {
  if (old === undefined) return [];
  const parts = [
    old.leader !== leader && `leader ${old.leader ?? "none"} → ${leader ?? "none"}`,
    String(old.isr.toSorted()) !== String(isr.toSorted()) &&
      `ISR ${old.isr.join() || "none"} → ${isr.join() || "none"}`,
  ].filter(Boolean);
  return parts.length === 0 ? [] : [`${name}: ${parts.join(", ")}`];
}
