/** Records delivered to consumers. */

import { lastDeletion, lifetimeOf } from "./lifetime.ts";
import { memoize } from "./memoize.ts";
import { NEVER } from "./messages.ts";
import type { Run } from "./run.ts";
import type { Micros } from "./spans.ts";

export interface Read {
  readonly at: Micros;
  readonly client: string;
  readonly partition: number;
  readonly first: number;
  /** Exclusive end offset. */
  readonly next: number;
}

/** Returns, for each message, the first time at which one of the clients read it. */
export function firstReads(run: Run, clients: readonly string[]): Float64Array {
  return memoize(run, `reads ${JSON.stringify(clients)}`, () => findReads(run, clients));
}

function findReads(run: Run, clients: readonly string[]): Float64Array {
  const { partition, offset, sent } = run.messages;
  const times = new Map<number, Micros[][]>();
  for (const read of run.reads) {
    if (!clients.includes(read.client)) continue;
    const known = times.get(read.partition) ?? [];
    times.set(read.partition, known);
    for (let offset = read.first; offset < read.next; offset++) {
      known[offset] ??= [];
      known[offset].push(read.at);
    }
  }
  return Float64Array.from(sent, (_, index) => {
    const { from, to } = lifetimeOf(run, index);
    return times.get(partition[index])?.[offset[index]]?.find((at) => from <= at && at < to) ?? NEVER;
  });
}

/** Returns a consumer's position at the given time: the offset after the last record it has read. */
export function positionAt(run: Run, client: string, partition: number, at: Micros): number {
  const last = run.reads.findLast((read) => read.at <= at && read.client === client && read.partition === partition);
  return last === undefined || last.at < lastDeletion(run.partitions[partition], at) ? 0 : last.next;
}
