/** Finds the records that the members of a group processed twice, or passed without processing them. */

import { rows } from "../../film/columns.ts";
import { incarnationAt, lifetimeOf } from "../../run/lifetime.ts";
import { memoize } from "../../run/memoize.ts";
import type { Run } from "../../run/run.ts";
import type { Micros } from "../../run/spans.ts";
import type { Processes } from "./processes.ts";
import { groupBy, pair } from "./series.ts";

/** The sorted times at which a record was processed again, and at which the group passed one for good. */
export interface Deliveries {
  readonly repeated: Float64Array;
  readonly skipped: Float64Array;
}

const READABLE = ["acknowledged", "committed"];

function tablesOf(run: Run) {
  return memoize(run, "deliveries", () => {
    const { film } = run;
    const byName = <T extends { process: number }>(all: T[]) => groupBy(all, ({ process }) => film.processes[process]);
    const slow = new Map(
      rows(film.processing).map((row) => [`${row.at} ${row.process} ${row.partition} ${row.offset}`, row]),
    );
    const polls = rows(film.reads).map(({ at, process, partition, first, last }) => {
      const row = slow.size === 0 ? undefined : slow.get(`${at} ${process} ${partition} ${first}`);
      return { at, process, partition, first, last, delay: row?.delay ?? 0, each: row?.each ?? 0 };
    });
    const truncations = film.facts.filter(({ kind }) => kind === "truncated");
    return {
      polls: byName(polls),
      resets: byName(rows(film.positions)),
      truncations: groupBy(truncations, ({ partition }) => partition),
      compacted: new Set(rows(film.compactions).map(({ partition }) => partition)),
    };
  });
}

export function deliveriesOf(run: Run, processes: Processes, members: readonly string[]): Deliveries {
  const { film, messages } = run;
  // Without the times of processing, a record that was received twice cannot be told from one that was processed twice.
  if (film.processing === undefined) return { repeated: new Float64Array(), skipped: new Float64Array() };
  const { polls, resets, truncations, compacted } = tablesOf(run);
  const inOrder = <T extends { at: Micros }>(byName: ReadonlyMap<string, T[]>) =>
    members.flatMap((name) => byName.get(name) ?? []).sort((a, b) => a.at - b.at);

  const offsets = new Map<number, Set<number>>();
  const processedIn = (partition: number, at: Micros) => {
    const key = pair(incarnationAt(run.partitions[partition], at), partition);
    if (!offsets.has(key)) offsets.set(key, new Set());
    return offsets.get(key) as Set<number>;
  };
  const repeated: Micros[] = [];
  for (const { at, process, partition, first, last, delay, each } of inOrder(polls)) {
    const ends = each === 0 ? [] : processes.endsOf(film.processes[process]);
    const end = ends.find((end) => end.at >= at)?.at ?? Number.POSITIVE_INFINITY;
    // After a truncation, another record has the same offset.
    const removed = truncations.get(partition) ?? [];
    const processed = processedIn(partition, at);
    for (let offset = first; offset <= last; offset++) {
      const done = at + delay + (offset - first + 1) * each;
      if (done > end) break;
      if (!processed.has(offset)) processed.add(offset);
      else if (!removed.some(({ from = 0, to = 0 }) => to <= offset && offset < from)) repeated.push(done);
    }
  }

  const moves = groupBy(inOrder(resets), ({ partition }) => partition);
  const skipped: Micros[] = [];
  for (let index = 0; moves.size > 0 && index < messages.offset.length; index++) {
    const offset = messages.offset[index];
    const partition = messages.partition[index];
    const isReadable = READABLE.includes(messages.fate[index]) && !compacted.has(partition);
    if (offset < 0 || !isReadable) continue;
    const { from, to } = lifetimeOf(run, index);
    if (processedIn(partition, from).has(offset)) continue;
    const passed = moves.get(partition)?.find((move) => move.offset > offset && from <= move.at && move.at < to);
    if (passed !== undefined) skipped.push(passed.at);
  }
  return { repeated: Float64Array.from(repeated).sort(), skipped: Float64Array.from(skipped).sort() };
}
