/** Which records each consumer of a small run has received, from which broker, and when it had processed them. */

import { rows } from "../../film/columns.ts";
import { memoize } from "../../run/memoize.ts";
import type { Read } from "../../run/reads.ts";
import { brokerName, type Run } from "../../run/run.ts";
import { type Micros, spanAt } from "../../run/spans.ts";
import { type Placed, recordsInLog } from "./letters.ts";

export interface Reading {
  readonly consumer: string;
  readonly record: Placed;
  readonly broker: string;
  readonly received: Micros;
  /** Infinite if the consumer ended first. */
  readonly processed: Micros;
  /** The time at which the consumer's process ended, or infinity. */
  readonly ended: Micros;
}

/** Returns the records that consumers have received, in that order. */
export function readingsOf(run: Run): readonly Reading[] {
  return memoize(run, "readings", () => {
    const slowReads = rows(run.film.processing);

    return run.reads.flatMap((read) => {
      const consumer = run.clients.find(({ name }) => name === read.client);
      const process = run.film.processes.indexOf(read.client);
      const { delay = 0, each = 0 } =
        slowReads.find(
          (row) =>
            row.at === read.at &&
            row.process === process &&
            row.partition === read.partition &&
            row.offset === read.first,
        ) ?? {};
      const ended = consumer?.exits.find((at) => at >= read.at) ?? Infinity;
      const { broker, records } = sourceOf(run, read);

      return records.map((record) => {
        const done = read.at + delay + (record.offset - read.first + 1) * each;
        const processed = done > ended ? Infinity : done;
        return { consumer: read.client, record, broker, received: read.at, processed, ended };
      });
    });
  });
}

/** A film does not say which broker served a read. It is the leader, unless that lacks the offsets. */
function sourceOf(run: Run, read: Read): { broker: string; records: Placed[] } {
  const partition = run.partitions[read.partition];
  const { leader } = spanAt(partition.history, read.at).value;
  const brokers = leader === null ? partition.brokers : [leader, ...partition.brokers];

  for (const broker of brokers) {
    const { kept } = recordsInLog(run, read.partition, broker, read.at);
    const records = kept.filter(({ offset }) => read.first <= offset && offset < read.next);
    if (records.length === read.next - read.first) return { broker: brokerName(run, partition, broker), records };
  }
  return { broker: "", records: [] };
}
