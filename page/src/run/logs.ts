/** Reconstructs a replica's log at any time from its appends and truncations. */

import { type Micros, upperBound } from "./spans.ts";

/** An append to a replica's log, or a truncation that removes everything from `first` on. */
export interface LogChange {
  readonly at: Micros;
  readonly first: number;
  /** Exclusive end offset; equal to `first` for a truncation. */
  readonly next: number;
  /** Leader epoch of the records; -1 for a truncation. */
  readonly epoch: number;
  /** True if the log was emptied because its topic was deleted. */
  readonly deleted?: boolean;
}

export interface Log {
  readonly broker: number;
  readonly partition: number;
  /** Sorted by time. */
  readonly changes: readonly LogChange[];
}

/** Consecutive records of one leader epoch. Epoch and offset identify a record, so equal ranges have equal contents. */
export interface EpochRange {
  readonly first: number;
  readonly next: number;
  readonly epoch: number;
}

/** A range that was removed by truncation. */
export interface TruncatedRange extends EpochRange {
  readonly at: Micros;
}

/** Returns the log end offset at the given time. */
export function logEnd(log: Log | undefined, at: Micros): number {
  const known = log === undefined ? 0 : upperBound(log.changes, at, (change) => change.at);
  return known === 0 ? 0 : (log?.changes[known - 1].next ?? 0);
}

/** Returns a log's contents at the given time, and the ranges truncated until then. */
export function logAt(log: Log, at: Micros): { ranges: EpochRange[]; lost: TruncatedRange[] } {
  let ranges: EpochRange[] = [];
  let lost: TruncatedRange[] = [];
  for (const change of log.changes) {
    if (change.at > at) break;
    if (change.deleted) [ranges, lost] = [[], []];
    const last = ranges.at(-1);
    if (last !== undefined && last.next > change.first) {
      const [kept, removed] = splitAt(ranges, change.first);
      ranges = kept;
      lost.push(...removed.map((range) => ({ ...range, at: change.at })));
    }
    if (change.next > change.first) append(ranges, change);
  }
  return { ranges, lost };
}

function append(ranges: EpochRange[], { first, next, epoch }: LogChange): void {
  const last = ranges.at(-1);
  if (last !== undefined && last.epoch === epoch && last.next === first) {
    ranges[ranges.length - 1] = { ...last, next };
  } else {
    ranges.push({ first, next, epoch });
  }
}

/** Splits ranges at an offset. */
function splitAt(ranges: readonly EpochRange[], offset: number): [EpochRange[], EpochRange[]] {
  const before = ranges.filter((range) => range.first < offset);
  const after = ranges.filter((range) => range.next > offset);
  return [
    before.map((range) => ({ ...range, next: Math.min(range.next, offset) })),
    after.map((range) => ({ ...range, first: Math.max(range.first, offset) })),
  ];
}

/** Splits a range into the parts that another log also has and those that it lacks. */
export function compare(
  range: EpochRange,
  other: readonly EpochRange[],
): { same: EpochRange[]; different: EpochRange[] } {
  const same: EpochRange[] = [];
  const different: EpochRange[] = [];
  let first = range.first;
  for (const candidate of other) {
    if (candidate.epoch !== range.epoch || candidate.next <= first || candidate.first >= range.next) continue;
    const from = Math.max(first, candidate.first);
    const next = Math.min(range.next, candidate.next);
    if (from > first) different.push({ ...range, first, next: from });
    same.push({ ...range, first: from, next });
    first = next;
  }
  if (first < range.next) different.push({ ...range, first });
  return { same, different };
}

/** Period during which a log contained a record; `to` is null if it was never truncated. */
export interface Presence {
  readonly from: Micros;
  readonly to: Micros | null;
}

export function presenceInLog(log: Log, offset: number, epoch: number): Presence[] {
  const found: Presence[] = [];
  let since: Micros | null = null;
  for (const change of log.changes) {
    if (since !== null && change.first <= offset) {
      found.push({ from: since, to: change.at });
      since = null;
    }
    if (change.epoch === epoch && change.first <= offset && offset < change.next) since = change.at;
  }
  if (since !== null) found.push({ from: since, to: null });
  return found;
}
