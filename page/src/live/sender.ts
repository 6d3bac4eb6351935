/** The page's own producer: its form, its counts, and the loop that keeps sending. */

import { signal } from "@preact/signals";
import type { ProducerState } from "../cluster/state.ts";
import { formatCount, formatList, pluralize } from "../run/format.ts";
import { type Delivery, type NewMessage, produce } from "./api.ts";
import type { LiveTopic } from "./model.ts";
import { model, sleep } from "./store.ts";

export const INITIAL_FORM = {
  key: "",
  value: "message {n}",
  count: "1",
  acks: "all",
  /** A number, or how to place messages without a key: `random` or `sticky`. */
  partition: "random",
  headers: "",
  tombstone: false,
};

export const form = signal(INITIAL_FORM);
/** Null until the page has sent something. */
export const ownProducer = signal<ProducerState | null>(null);
/** The topic to which messages are sent every second. */
export const repeating = signal<{ readonly topic: string } | null>(null);
export const lastOutcome = signal<{ readonly text: string; readonly failed: boolean } | null>(null);

let nextNumber = 1;

/** Returns the form's choice of a partition. All topics share the form, so a number may be that of another topic. */
export function partitionChoice({ partition }: typeof INITIAL_FORM, topic: LiveTopic): string {
  return Number(partition) >= topic.partitions.length ? INITIAL_FORM.partition : partition;
}

/** Builds the messages of a form. `{n}` stands for a number that counts from `first`. */
export function messagesOf(given: typeof INITIAL_FORM, topic: LiveTopic, first: number): NewMessage[] {
  const led = topic.partitions.filter(({ leader }) => leader !== null);
  const candidates = led.length > 0 ? led : topic.partitions;
  const choice = partitionChoice(given, topic);
  const headers = given.headers.split(",").flatMap((header) => {
    const [name, ...value] = header.split("=");
    return header.trim() === "" ? [] : [[name.trim(), value.join("=").trim()] as const];
  });
  return Array.from({ length: Number(given.count) }, (_, index) => {
    const numbered = (text: string) => text.replaceAll("{n}", String(first + index));
    // This is what a new producer for each message would choose.
    const random = () => candidates[Math.floor(Math.random() * candidates.length)].partition;
    const automatic = choice === "random" && given.key === "" ? random() : undefined;
    return {
      partition: /^\d+$/.test(choice) ? Number(choice) : automatic,
      key: given.key === "" ? null : numbered(given.key),
      value: given.tombstone ? null : numbered(given.value),
      headers,
    };
  });
}

export function describeDeliveries(deliveries: readonly Delivery[]): string {
  const [done, errors] = [deliveries.filter(({ error }) => !error), deliveries.flatMap(({ error }) => error ?? [])];
  const partitions = [...new Set(done.map(({ partition }) => partition ?? 0))].sort((a, b) => a - b);
  const place =
    partitions.length > 8
      ? `${partitions.length} partitions`
      : `${partitions.length === 1 ? "partition" : "partitions"} ${formatList(partitions)}`;
  const offset = done.length === 1 && done[0].offset !== null ? `, offset ${formatCount(done[0].offset)}` : "";
  return [
    done.length > 0 && `Sent ${pluralize(done.length, "message")} to ${place}${offset}.`,
    errors.length > 0 && `${formatCount(errors.length)} failed with ${errors[0].code}: ${errors[0].message}`,
    errors.some(({ may_be_written }) => may_be_written) && "(A failed message may be in the log nevertheless.)",
  ]
    .filter(Boolean)
    .join(" ");
}

function count(change: (producer: ProducerState) => Partial<ProducerState>): void {
  const idle = { name: "this page", status: "running", acknowledged: 0, waiting: 0, failed: 0, lost: 0 } as const;
  const producer = ownProducer.value ?? idle;
  ownProducer.value = { ...producer, ...change(producer) };
}

export async function send(topic: LiveTopic): Promise<void> {
  const { acks } = form.value;
  const messages = messagesOf(form.value, topic, nextNumber);
  nextNumber += messages.length;
  count(({ waiting }) => ({ acks, waiting: waiting + messages.length }));
  try {
    const deliveries = await produce(topic.name, acks, messages);
    const errors = deliveries.flatMap(({ error }) => error ?? []);
    count(({ acknowledged, failed }) => ({
      acknowledged: acknowledged + deliveries.length - errors.length,
      failed: failed + errors.length,
      error: errors[0]?.code,
    }));
    lastOutcome.value = { text: describeDeliveries(deliveries), failed: errors.length > 0 };
  } catch (error) {
    lastOutcome.value = { text: (error as Error).message, failed: true };
  } finally {
    count(({ waiting }) => ({ waiting: waiting - messages.length }));
  }
}

/** Sends the form's messages every second, but never before the last ones have their outcome. */
export async function keepSending(topic: string): Promise<void> {
  const own = { topic };
  repeating.value = own;
  while (repeating.value === own) {
    const current = model.value?.topics.find(({ name }) => name === topic);
    if (current === undefined) repeating.value = null;
    else await Promise.all([send(current), sleep(1000)]);
  }
}
