/** The log of each replica at any time. */

import { rows } from "../../film/columns.ts";
import type { LogChange } from "../../run/logs.ts";
import { nodeOf, type Run } from "../../run/run.ts";
import { type Micros, upperBound } from "../../run/spans.ts";
import type { EpochRange, LogState, OffsetRange } from "../state.ts";
import type { Processes } from "./processes.ts";
import { Records } from "./records.ts";
import { byReplica, groupBy, latest, pair } from "./series.ts";

/** A log after a change. Versions share their lists of epochs. */
interface Version {
  readonly at: Micros;
  readonly end: number;
  readonly epochs: readonly { readonly first: number; readonly epoch: number }[];
  readonly truncated?: LogState["truncated"];
}

const EMPTY: Version = { at: 0, end: 0, epochs: [] };

/** The ranges that compaction has removed from a replica until some time, sorted and merged. */
interface Gaps {
  readonly at: Micros;
  readonly ranges: readonly OffsetRange[];
}

export class Logs {
  private readonly versions = new Map<number, Version[]>();
  /** The versions that are shorter than the one before. */
  private readonly shrunk = new Map<number, Version[]>();
  private readonly gaps = new Map<number, Gaps[]>();
  private readonly starts;
  private readonly watermarks;
  private readonly flushes;
  private readonly records;

  constructor(run: Run, processes: Processes) {
    const { film } = run;
    const truncations = film.facts.filter(({ kind }) => kind === "truncated");
    const truncated = new Set(truncations.map(({ at, who, partition }) => `${at} ${who} ${partition}`));
    for (const { broker, partition, changes } of run.logs) {
      const name = nodeOf(run, run.partitions[partition], broker)?.name ?? "";
      const isTruncation = (at: Micros) => truncated.has(`${at} ${name} ${partition}`);
      const ends = processes.endsOf(name);
      const [replica, versions] = [pair(processes.indexOf(name), partition), versionsOf(changes, isTruncation, ends)];
      this.versions.set(replica, versions);
      this.shrunk.set(
        replica,
        versions.filter(({ end }, index) => end < (versions[index - 1]?.end ?? 0)),
      );
    }
    for (const [replica, removed] of byReplica(rows(film.compactions))) this.gaps.set(replica, gapsOf(removed));
    this.starts = byReplica(rows(film.starts));
    this.watermarks = byReplica(rows(film.watermarks));
    this.flushes = film.flushed && byReplica(rows(film.flushed));
    this.records = new Records(run);
  }

  /** Returns the high watermark that a replica knows. `created` is as for `logAt`. */
  watermarkAt(process: number, partition: number, at: Micros, created: Micros): number {
    const replica = pair(process, partition);
    const end = latest(this.versions.get(replica), at)?.end ?? 0;
    const known = latest(this.watermarks.get(replica), at);
    return known === undefined || known.at < created ? 0 : Math.min(end, known.offset);
  }

  /** Returns the highest high watermark of any replica until a time. It scans the partition's history. */
  highestWatermark(partition: number, at: Micros, created: Micros): number {
    let highest = 0;
    for (const history of this.watermarks.values()) {
      if (history[0].partition !== partition) continue;
      for (const row of history) if (created <= row.at && row.at <= at) highest = Math.max(highest, row.offset);
    }
    return highest;
  }

  /** Returns the last time until `at` at which a replica's log became shorter. */
  shrunkAt(process: number, partition: number, at: Micros): Micros | undefined {
    return latest(this.shrunk.get(pair(process, partition)), at)?.at;
  }

  /** Returns the first time after `from` at which a replica's log no longer has an offset. */
  removedAt(process: number, partition: number, offset: number, from: Micros): Micros {
    const shrunk = this.shrunk.get(pair(process, partition)) ?? [];
    return shrunk.find(({ at, end }) => at > from && end <= offset)?.at ?? Number.POSITIVE_INFINITY;
  }

  /** `created` is the time at which the topic was created: an earlier topic may have had its name. */
  logAt(process: number, partition: number, at: Micros, created: Micros): LogState {
    const replica = pair(process, partition);
    const current = <T extends { at: Micros }>(event: T | undefined) =>
      event && event.at >= created ? event : undefined;
    const version = current(latest(this.versions.get(replica), at)) ?? EMPTY;
    const start = current(latest(this.starts.get(replica), at))?.offset ?? 0;
    // A follower that has fallen behind the leader's log start begins an empty log there.
    const end = Math.max(start, version.end);
    const epochs = version.epochs.map(
      ({ first, epoch }, index): EpochRange => ({ first, next: version.epochs[index + 1]?.first ?? end, epoch }),
    );
    const gaps = current(latest(this.gaps.get(replica), at))?.ranges ?? [];
    const recordAt = (offset: number) => {
      const gap = gaps[upperBound(gaps, offset, ({ first }) => first) - 1];
      if (gap !== undefined && offset < gap.next) return { removed: true };
      return this.records.find(partition, offset, epochs.findLast(({ first }) => first <= offset)?.epoch ?? -1, at);
    };
    const flushed = this.flushes && (current(latest(this.flushes.get(replica), at))?.offset ?? 0);
    return {
      start,
      end,
      flushed,
      epochs,
      truncated: version.truncated,
      compacted: compactedPart(gaps, start, end),
      recordAt,
    };
  }
}

function versionsOf(
  changes: readonly LogChange[],
  isTruncation: (at: Micros) => boolean,
  ends: readonly { at: Micros }[],
): Version[] {
  let last = EMPTY;
  return changes.map(({ at, first, next, epoch, deleted }) => {
    if (deleted) last = EMPTY;
    let { epochs, truncated } = last;
    if (first < last.end) {
      epochs = epochs.filter((range) => range.first < first);
      const byDisk = !isTruncation(at);
      // A log that shrinks for neither reason belongs to a replica that was moved away and back.
      const hasEnded = (latest(ends, at)?.at ?? -1) >= last.at;
      truncated = byDisk && !hasEnded ? undefined : { first, next: last.end, byDisk };
    }
    if (next > first && epochs.at(-1)?.epoch !== epoch) epochs = [...epochs, { first, epoch }];
    last = { at, end: next, epochs, truncated };
    return last;
  });
}

function gapsOf(removed: readonly { at: Micros; first: number; last: number }[]): Gaps[] {
  let ranges: OffsetRange[] = [];
  return [...groupBy(removed, ({ at }) => at)].map(([at, pass]) => {
    const all = [...ranges, ...pass.map(({ first, last }) => ({ first, next: last + 1 }))];
    ranges = [];
    for (const range of all.sort((a, b) => a.first - b.first)) {
      const before = ranges.at(-1);
      if (before === undefined || before.next < range.first) ranges.push(range);
      else ranges[ranges.length - 1] = { first: before.first, next: Math.max(before.next, range.next) };
    }
    return { at, ranges };
  });
}

function compactedPart(gaps: readonly OffsetRange[], start: number, end: number): LogState["compacted"] {
  const next = Math.min(end, gaps.at(-1)?.next ?? 0);
  if (next <= start) return undefined;
  let kept = next - start;
  for (const gap of gaps) kept -= Math.max(0, Math.min(next, gap.next) - Math.max(start, gap.first));
  return { next, kept };
}
