/** Timers, held requests and the groups' partitions of `__consumer_offsets`. Only lessons and sessions record them. */

import { isInForce } from "../../film/details.ts";
import type { Film } from "../../film/format.ts";
import type { Micros } from "../../run/spans.ts";
import type { PartitionState, TimerState } from "../state.ts";

const OFFSETS_TOPIC = "__consumer_offsets";

/** Returns the running timers, beginning with the one that expires first. */
export function timersAt({ timers = [] }: Film, at: Micros): TimerState[] {
  return timers
    .filter((timer) => isInForce(timer, at))
    .sort((a, b) => a.deadline - b.deadline)
    .map(({ kind, process, setting, started, deadline }) => ({ kind, process, setting, started, deadline }));
}

export function heldRequestsAt({ holds = [] }: Film, node: string, at: Micros): string[] {
  // A controller's Fetch is recorded as "metadata Fetch", and released as "Fetch".
  return holds
    .filter((hold) => hold.process === node && isInForce(hold, at))
    .map(({ api }) => api.replace(/^metadata /, ""));
}

export function offsetsPartitionAt(film: Film, group: string, at: Micros): PartitionState | undefined {
  const change = film.offsets_partitions?.findLast((change) => change.group === group && change.at <= at);
  if (change === undefined) return undefined;
  return {
    name: `${OFFSETS_TOPIC}-${change.number}`,
    topic: OFFSETS_TOPIC,
    holdsOffsets: true,
    leader: change.leader < 0 ? null : change.leader,
    isr: change.isr,
    replicas: change.replicas.map((broker) => ({ broker })),
  };
}
