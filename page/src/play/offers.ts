/** What the controls of a session can do at its present state. */

import { clusterStateAt } from "../cluster/from-film.ts";
import type { PartitionState } from "../cluster/state.ts";
import type { Run } from "../run/run.ts";
import type { Input, Start } from "./connection.ts";
import { fieldsOf, scenarioOfStart } from "./starts.ts";

export const ACKS = ["all", "1", "0"];
const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
/** The keys of a producer that `send` would not use, so that it refuses the producer. */
const UNUSED_BY_SEND = ["instances", "keys", "value", "key", "headers", "rate", "size"];

/** The values of `controls` in a chapter: which of them a tab has at all, and which are not behind "More". */
export interface Rules {
  readonly offers: (control: string) => boolean;
  readonly upFront: (control: string) => boolean;
}

/** Returns the producers that wait for `send` steps. */
export function sendersOf(start: Start): { name: string; topic: string }[] {
  return Object.entries(fieldsOf(scenarioOfStart(start).clients)).flatMap(([name, client]) => {
    const producer = fieldsOf(fieldsOf(client).producer);
    const waits = producer.count === 0 && !UNUSED_BY_SEND.some((key) => key in producer);
    return waits ? [{ name, topic: String(producer.topic) }] : [];
  });
}

/** Returns the first name that no message has yet. A2 follows Z. */
export function nextLetter({ film }: Run): string {
  const used = new Set([...(film.names ?? []).map(({ name }) => name), ...(film.texts ?? [])]);
  for (let round = 1; ; round++) {
    const free = [...LETTERS].map((letter) => (round === 1 ? letter : letter + round)).find((name) => !used.has(name));
    if (free !== undefined) return free;
  }
}

/** Returns an unclean election for each partition that has no leader. */
export function uncleanElections(state: Run): Input[] {
  const offline = clusterStateAt(state, state.end).partitions.filter(({ leader }) => leader === null);
  return state.partitions
    .filter(({ name }) => offline.some((partition) => partition.name === name))
    .map(({ topic, number }) => ({ kind: "unclean_election", topic, partition: number }));
}

/** True if some partition is led by another broker than its first replica. */
export function hasDisplacedLeader(state: Run): boolean {
  return state.partitions.some(({ history }) => {
    const now = history.at(-1)?.value;
    return now !== undefined && now.leader !== null && now.leader !== now.replicas[0];
  });
}

/** Returns the partitions that exist now, without those of Kafka's internal topics. */
export function partitionsOf(state: Run): PartitionState[] {
  return clusterStateAt(state, state.end).partitions.filter(({ topic }) => !topic.startsWith("__"));
}
