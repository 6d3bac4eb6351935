/** State of the transactional records in a partition: committed, aborted or open. */

import { rows } from "../film/columns.ts";
import { incarnationAt } from "./lifetime.ts";
import { memoize } from "./memoize.ts";
import { type Curve, curveOf, NEVER } from "./messages.ts";
import type { Run } from "./run.ts";
import type { Micros } from "./spans.ts";

/** A control record that ends a transaction in a partition. */
export interface Marker {
  readonly at: Micros;
  readonly partition: number;
  readonly offset: number;
  readonly commit: boolean;
}

export type TransactionState = "open" | "committed" | "aborted";

/** Consecutive records in the same state. */
export interface RecordRange {
  readonly first: number;
  readonly next: number;
  readonly verdict: TransactionState;
}

/** A transactional record, the time from which it was in the log, and the marker that ended its transaction. */
interface TransactionalRecord {
  readonly offset: number;
  readonly from: Micros;
  readonly marker: Marker | undefined;
}

type Timed = Pick<Marker, "at" | "partition">;

/** `incarnation` distinguishes a recreated topic from deleted ones of the same name. */
function transactionalRecords(run: Run, partition: number, incarnation: number): TransactionalRecord[] {
  const isOwn = (row: Timed) =>
    row.partition === partition && incarnationAt(run.partitions[partition], row.at) === incarnation;
  return memoize(run, `written ${partition} ${incarnation}`, () =>
    run.film.transactional === undefined ? acknowledgedRecords(run, isOwn) : appendedRecords(run, isOwn),
  );
}

/** Returns the records that replicas appended. Of several at one offset, the last replaced the others. */
function appendedRecords(run: Run, isOwn: (row: Timed) => boolean): TransactionalRecord[] {
  const [batches, ends] = memoize(
    run,
    "transactional",
    () => [rows(run.film.transactional), rows(run.film.markers)] as const,
  );
  const markers = new Map(run.markers.filter(isOwn).map((it) => [it.offset, it]));
  const own = ends.filter(isOwn).sort((a, b) => a.offset - b.offset);
  const records = new Map<number, TransactionalRecord & { producer: number }>();
  for (const { at, first, last, producer } of batches.filter(isOwn)) {
    if (records.get(first)?.producer === producer) continue;
    const end = own.find((end) => end.offset > last && end.producer === producer);
    const marker = end === undefined ? undefined : markers.get(end.offset);
    for (let offset = first; offset <= last; offset++) records.set(offset, { offset, from: at, marker, producer });
  }
  return [...records.values()].filter(({ offset }) => !markers.has(offset)).sort((a, b) => a.offset - b.offset);
}

/** An old film has only the records that were acknowledged or read. */
function acknowledgedRecords(run: Run, isOwn: (row: Timed) => boolean): TransactionalRecord[] {
  const { messages } = run;
  const markers = run.markers.filter(isOwn).sort((a, b) => a.offset - b.offset);
  const records: TransactionalRecord[] = [];
  for (let i = 0; i < messages.sent.length; i++) {
    const fate = messages.fate[i];
    const from = messages.acked[i] === NEVER ? messages.sent[i] : messages.acked[i];
    if (!isOwn({ at: from, partition: messages.partition[i] }) || messages.offset[i] < 0 || !messages.transactional[i])
      continue;
    const marker = markers.find(
      ({ offset, commit }) =>
        offset > messages.offset[i] && (fate === "aborted" ? !commit : fate !== "committed" || commit),
    );
    records.push({ offset: messages.offset[i], from, marker });
  }
  return records.sort((a, b) => a.offset - b.offset);
}

export function recordRangesAt(run: Run, partition: number, at: Micros): RecordRange[] {
  const ranges: RecordRange[] = [];
  const incarnation = incarnationAt(run.partitions[partition], at);
  for (const { offset, from, marker } of transactionalRecords(run, partition, incarnation)) {
    if (from > at) continue;
    const verdict = marker === undefined || marker.at > at ? "open" : marker.commit ? "committed" : "aborted";
    const last = ranges.at(-1);
    if (last !== undefined && last.verdict === verdict && last.next === offset) {
      ranges[ranges.length - 1] = { ...last, next: offset + 1 };
    } else {
      ranges.push({ first: offset, next: offset + 1, verdict });
    }
  }
  return ranges;
}

/** Counts the records in the log that belong to an open transaction. */
export function openCurve(run: Run, partition: number): Curve {
  const [starts, ends]: Micros[][] = [[], []];
  for (const [incarnation, deleted] of [...run.partitions[partition].deletions, undefined].entries()) {
    for (const { from, marker } of transactionalRecords(run, partition, incarnation)) {
      const end = marker?.at ?? deleted;
      starts.push(from);
      if (end !== undefined) ends.push(Math.max(end, from));
    }
  }
  return curveOf(starts, ends);
}
