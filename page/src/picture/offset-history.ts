/** High watermarks and removed records of replicas over time. */

import { decodeColumn } from "../film/columns.ts";
import { lastDeletion } from "../run/lifetime.ts";
import { memoize } from "../run/memoize.ts";
import { brokerName, type Partition, type Run } from "../run/run.ts";
import { type Micros, upperBound } from "../run/spans.ts";

type Table<Name extends string> = Readonly<Record<"at" | "process" | "partition" | Name, readonly number[]>>;

/** Returns the rows of a table of the film that concern one replica, sorted by time. */
function rowsOf<Name extends string>(
  run: Run,
  name: string,
  table: Table<Name> | undefined,
  partition: Partition,
  broker: number,
): Record<Name | "at", number>[] {
  if (table === undefined) return [];
  return memoize(run, `replica rows ${name} ${partition.index} ${broker}`, () => {
    const columns = memoize(run, `replica columns ${name}`, () =>
      Object.fromEntries(Object.entries(table).map(([key, column]) => [key, decodeColumn(column)])),
    );
    const process = run.film.processes.indexOf(brokerName(run, partition, broker));
    const rows: Record<string, number>[] = [];
    for (let row = 0; row < columns.at.length; row++) {
      if (columns.partition[row] !== partition.index || columns.process[row] !== process) continue;
      const values: Record<string, number> = {};
      for (const key in columns) values[key] = columns[key][row];
      rows.push(values);
    }
    return rows as Record<Name | "at", number>[];
  });
}

function offsetAt(rows: readonly { at: Micros; offset: number }[], partition: Partition, at: Micros): number {
  const row = rows[upperBound(rows, at, (row) => row.at) - 1];
  return row === undefined || row.at < lastDeletion(partition, at) ? 0 : row.offset;
}

export function watermarkAt(run: Run, partition: Partition, broker: number, at: Micros): number {
  return offsetAt(rowsOf<"offset">(run, "watermarks", run.film.watermarks, partition, broker), partition, at);
}

/** Returns the partition's leader, or its last one while it has none. */
export function latestLeader({ history }: Partition, at: Micros): number | null {
  return history.findLast(({ from, value }) => from <= at && value.leader !== null)?.value.leader ?? null;
}

export interface RemovedRange {
  readonly first: number;
  /** Exclusive end. */
  readonly next: number;
  readonly by: "deleted" | "compacted";
}

/** Returns the ranges that retention and compaction have removed from a replica, in the order of their offsets. */
export function removedRanges(run: Run, partition: Partition, broker: number, at: Micros): RemovedRange[] {
  const start = offsetAt(rowsOf<"offset">(run, "starts", run.film.starts, partition, broker), partition, at);
  const compacted = rowsOf<"first" | "last">(run, "compactions", run.film.compactions, partition, broker)
    .filter((row) => lastDeletion(partition, at) < row.at && row.at <= at && row.last >= start)
    .sort((a, b) => a.first - b.first);
  const ranges: RemovedRange[] = start > 0 ? [{ first: 0, next: start, by: "deleted" }] : [];
  for (const { first, last } of compacted) {
    const before = ranges.at(-1);
    if (before?.by === "compacted" && before.next >= first) ranges[ranges.length - 1] = { ...before, next: last + 1 };
    else ranges.push({ first: Math.max(start, first), next: last + 1, by: "compacted" });
  }
  return ranges;
}
