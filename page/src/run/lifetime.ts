/** When a partition exists. A deleted topic can be created again, and the new one uses the same offsets. */

import { NEVER } from "./messages.ts";
import type { Leadership, Partition, Run } from "./run.ts";
import { type Micros, upperBound } from "./spans.ts";

/** The state of a partition before its creation and after its deletion. */
export const ABSENT: Leadership = { leader: null, epoch: 0, replicas: [], isr: [], elr: [] };

export function exists({ replicas }: Leadership): boolean {
  return replicas.length > 0;
}

/** Returns how often the partition has been deleted until a time. */
export function incarnationAt({ deletions }: Partition, at: Micros): number {
  return upperBound(deletions, at, (time) => time);
}

/** Returns the time of the last deletion. What happened before it belongs to another topic. */
export function lastDeletion(partition: Partition, at: Micros): Micros {
  return partition.deletions[incarnationAt(partition, at) - 1] ?? Number.NEGATIVE_INFINITY;
}

/** Returns the interval in which the offset of a message refers to it, and to no other record. */
export function lifetimeOf({ messages, partitions }: Run, index: number): { from: Micros; to: Micros } {
  const [sent, acked, lostAt] = [messages.sent[index], messages.acked[index], messages.lostAt[index]];
  const partition = partitions[messages.partition[index]];
  if (partition === undefined) return { from: sent, to: sent };
  const written = acked === NEVER ? sent : acked;
  const deleted = partition.deletions[incarnationAt(partition, written)] ?? Number.POSITIVE_INFINITY;
  return {
    from: Math.max(sent, lastDeletion(partition, written)),
    to: lostAt === NEVER ? deleted : Math.min(deleted, lostAt),
  };
}
