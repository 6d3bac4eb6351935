/** Look-ups in events that are sorted by time. A seek does thousands, so each is a binary search. */

import { type Micros, upperBound } from "../../run/spans.ts";

interface Timed {
  readonly at: Micros;
}

/** Returns the last event at or before the given time. */
export function latest<T extends Timed>(events: readonly T[] | undefined, at: Micros): T | undefined {
  if (events === undefined) return undefined;
  // Not `upperBound`, whose callback cannot be inlined.
  let low = 0;
  for (let high = events.length; low < high;) {
    const middle = (low + high) >> 1;
    if (events[middle].at <= at) low = middle + 1;
    else high = middle;
  }
  return low === 0 ? undefined : events[low - 1];
}

/** Returns how many of the sorted times are at or before the given one. */
export function countUntil(times: ArrayLike<Micros>, at: Micros): number {
  return upperBound(times, at, (time) => time);
}

/** Groups items in their order. */
export function groupBy<T, K>(items: Iterable<T>, keyOf: (item: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
}

/** Returns one key for two indexes of a film, such as a process and a partition. */
export function pair(first: number, second: number): number {
  return first * 2 ** 24 + second;
}

export function byReplica<T extends { process: number; partition: number }>(items: Iterable<T>): Map<number, T[]> {
  return groupBy(items, ({ process, partition }) => pair(process, partition));
}

/** Returns the sum of the counts after each event. */
export function totals(events: readonly (Timed & { count: number })[] = []): (Timed & { total: number })[] {
  let total = 0;
  return events.map(({ at, count }) => ({ at, total: (total += count) }));
}
