/** Gives each message of a small run a letter and a colour, which it keeps in the producer, the logs and the consumer. */

import { type EpochRange, logAt } from "../../run/logs.ts";
import { memoize } from "../../run/memoize.ts";
import { messageName, NEVER } from "../../run/messages.ts";
import type { Run } from "../../run/run.ts";
import type { Micros } from "../../run/spans.ts";
import type { Letter } from "../state.ts";
import { abbreviate } from "../text.ts";
import { recordsOf } from "./records.ts";

export const ALPHABET = [..."ABCDEFGHIJKLMNOPQRSTUVWXYZ"];
/** The number of colours in letters.css. */
const COLOURS = 5;
/** A longer name is shortened in its cell. */
const MAX_LABEL_CHARS = 10;
/** The label of a record without a value. */
const NO_VALUE = "∅";

export interface SentMessage {
  readonly letter: Letter;
  readonly producer: string;
  /** The index of its partition, or -1. */
  readonly partition: number;
  /** -1 if no broker has confirmed one. */
  readonly offset: number;
  readonly sent: Micros;
  /** Infinite if that never happens, as is `lostAt`. */
  readonly answered: Micros;
  readonly isAcknowledged: boolean;
  readonly lostAt: Micros;
}

/** Returns the messages of all producers in the order in which they were sent. */
export function sentMessages(run: Run): readonly SentMessage[] {
  return memoize(run, "sent messages", () => {
    const { messages } = run;
    const stepOf = (sent: Micros) =>
      run.steps.findLast(({ verb, from }) => verb === "send" && from <= sent)?.from ?? sent;
    const batches = Array.from(messages.sent, (sent, index) => nameOf(run, index).key ?? stepOf(sent));
    const distinct = [...new Set(batches)];

    return Array.from(messages.sent, (sent, index) => {
      const { name, key } = nameOf(run, index);
      const letter = { name, key, label: labelOf(run, name), colour: distinct.indexOf(batches[index]) % COLOURS };
      return {
        letter,
        producer: messages.producers[messages.producer[index]],
        partition: messages.partition[index],
        offset: messages.offset[index],
        sent,
        answered: messages.answered[index] === NEVER ? Infinity : messages.answered[index],
        isAcknowledged: messages.acked[index] !== NEVER,
        lostAt: messages.lostAt[index] === NEVER ? Infinity : messages.lostAt[index],
      };
    });
  });
}

/** True if a broker has acknowledged the message. With acks=0, the producer only takes it as delivered. */
export function isConfirmed({ isAcknowledged, offset }: SentMessage): boolean {
  return isAcknowledged && offset !== NEVER;
}

function nameOf(run: Run, index: number): { name: string; key: string | null } {
  const { producer, number, partition, offset, sent } = run.messages;
  const named = run.film.names?.find((it) => it.process === producer[index] && it.number === number[index]);
  if (named !== undefined) return { name: named.name, key: named.key ?? null };

  const record = recordsOf(run).find(
    (it) => it.partition === partition[index] && it.offset === offset[index] && it.at >= sent[index],
  );
  if (record !== undefined) return { name: record.value ?? NO_VALUE, key: record.key };
  return { name: messageName(run.messages, index), key: null };
}

/** `shop-12` becomes `12`, or `b12` if shop is the second of several producers. */
function labelOf(run: Run, name: string): string {
  const producers = run.clients.filter(({ kind }) => kind === "producer").map((client) => client.name);
  const [, producer, number] = /^(.+)-(\d+)$/.exec(name) ?? [];
  const index = producers.indexOf(producer);
  // A film may lack the value of a command's message that no broker has confirmed.
  if (Object.hasOwn(run.film.command_acks ?? {}, producer)) return `#${Number(number) + 1}`;
  if (index < 0) return abbreviate(name, MAX_LABEL_CHARS);
  return producers.length === 1 ? number : `${ALPHABET[index]?.toLowerCase()}${number}`;
}

function rangesAt(run: Run, partition: number, broker: number, at: Micros): ReturnType<typeof logAt> {
  const log = run.logs.find((log) => log.partition === partition && log.broker === broker);
  return log === undefined ? { ranges: [], lost: [] } : logAt(log, at);
}

/** An offset and a leader epoch identify a record of a partition. */
function within<T extends { offset: number; epoch: number }>(
  records: readonly T[],
  ranges: readonly EpochRange[],
): T[] {
  return records.filter(({ offset, epoch }) =>
    ranges.some((range) => range.epoch === epoch && range.first <= offset && offset < range.next),
  );
}

/** A record as a leader appended it. A retry can give one message several. */
export interface Placed {
  readonly letter: Letter;
  readonly partition: number;
  readonly offset: number;
  readonly epoch: number;
  readonly appended: Micros;
  /** Undefined if no producer of the film has sent it. */
  readonly message: SentMessage | undefined;
}

export function placedRecords(run: Run): readonly Placed[] {
  return memoize(run, "placed records", () =>
    recordsOf(run).map(({ at, partition, offset, epoch, key, value }) => {
      const name = value ?? NO_VALUE;
      const namesakes = sentMessages(run).filter((it) => it.letter.name === name && it.sent <= at);
      const message =
        namesakes.findLast((it) => it.partition === partition && it.offset === offset) ?? namesakes.at(-1);
      const letter = message?.letter ?? { name, key, label: labelOf(run, name), colour: 0 };
      return { letter, partition, offset, epoch, appended: at, message };
    }),
  );
}

/** Returns the records that a broker has at a time, and those that it has had and dropped. */
export function recordsInLog(
  run: Run,
  partition: number,
  broker: number,
  at: Micros,
): { kept: Placed[]; dropped: Placed[] } {
  // A topic that is created again uses the same offsets and epochs.
  const deleted = run.partitions[partition].deletions.findLast((time) => time <= at) ?? -Infinity;
  const written = placedRecords(run).filter(
    (record) => record.partition === partition && deleted < record.appended && record.appended <= at,
  );
  const { ranges, lost } = rangesAt(run, partition, broker, at);
  const kept = within(written, ranges).sort((a, b) => a.offset - b.offset);
  return { kept, dropped: within(written, lost).filter((record) => !kept.includes(record)) };
}
