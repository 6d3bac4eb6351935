/** The messages of all producers, as columns: a run has tens of thousands of them. */

import { type Micros, upperBound } from "./spans.ts";

/** Marks an event that never happened. */
export const NEVER = -1;

export interface Messages {
  /** Producer names, indexed by the `producer` column. */
  readonly producers: readonly string[];
  readonly producer: Int32Array;
  /** Sequence number within its producer: 250 for `shop-250`. */
  readonly number: Int32Array;
  readonly partition: Int32Array;
  readonly offset: Int32Array;
  /** 3 for the key `k3`, -1 for no key; null if the film has no keys. */
  readonly key: Int32Array | null;
  readonly sent: Float64Array;
  /** Time at which the producer received the result. */
  readonly answered: Float64Array;
  /** Equal to `answered` if the message was acknowledged, otherwise `NEVER`. */
  readonly acked: Float64Array;
  /** Final outcome: `acknowledged`, `failed`, `indefinite`, `lost`, `committed`, `aborted` or `open`. */
  readonly fate: readonly string[];
  readonly transactional: readonly boolean[];
  /** Time at which an acknowledged message went missing from the leader's log, or `NEVER`. */
  readonly lostAt: Float64Array;
}

/** A step function: the value is `count[i]` from `at[i]` on. */
export interface Curve {
  readonly at: Float64Array;
  readonly count: Int32Array;
  readonly max: number;
}

/** Counts the items that have started and not ended. The lists need not be sorted. */
export function curveOf(startTimes: Micros[], endTimes: Micros[]): Curve {
  const starts = Float64Array.from(startTimes).sort();
  const ends = Float64Array.from(endTimes).sort();
  const at = new Float64Array(starts.length + ends.length);
  const count = new Int32Array(at.length);
  let [s, e, max] = [0, 0, 0];
  for (let i = 0; i < at.length; i++) {
    if (e >= ends.length || (s < starts.length && starts[s] <= ends[e])) at[i] = starts[s++];
    else at[i] = ends[e++];
    count[i] = s - e;
    max = Math.max(max, s - e);
  }
  return { at, count, max };
}

export function countAt(curve: Curve, at: Micros): number {
  const known = upperBound(curve.at, at, (when) => when);
  return known === 0 ? 0 : curve.count[known - 1];
}

function settledAt({ sent, answered }: Messages, index: number, exits: readonly Micros[]): Micros | undefined {
  return answered[index] === NEVER ? exits.find((at) => at >= sent[index]) : answered[index];
}

/** Counts a producer's messages that await a response. Those without one count until its next exit. */
export function pendingCurve(messages: Messages, producer: string, exits: readonly Micros[] = []): Curve {
  const index = messages.producers.indexOf(producer);
  const sent: Micros[] = [];
  const answered: Micros[] = [];
  for (let i = 0; i < messages.sent.length; i++) {
    if (messages.producer[i] !== index) continue;
    sent.push(messages.sent[i]);
    const settled = settledAt(messages, i, exits);
    if (settled !== undefined) answered.push(settled);
  }
  return curveOf(sent, answered);
}

/** Returns the index of the message with a name like `shop-250`. */
export function findMessage(messages: Messages, name: string): number | null {
  const parts = /^(.+)-(\d+)$/.exec(name.trim());
  const producer = parts === null ? -1 : messages.producers.indexOf(parts[1]);
  if (parts === null || producer < 0) return null;
  const number = Number(parts[2]);
  for (let i = 0; i < messages.sent.length; i++) {
    if (messages.number[i] === number && messages.producer[i] === producer) return i;
  }
  return null;
}

export function messageName(messages: Messages, index: number): string {
  return `${messages.producers[messages.producer[index]]}-${messages.number[index]}`;
}

export type Outcome = "acknowledged" | "failed" | "in doubt" | "given up" | "unanswered";

/** Counts the outcomes of the messages that awaited a response at the given time. `exits` is as for `pendingCurve`. */
export function pendingOutcomes(
  messages: Messages,
  producer: string,
  exits: readonly Micros[],
  at: Micros,
): Map<Outcome, number> {
  const index = messages.producers.indexOf(producer);
  const outcomeOf = (i: number, settled: Micros | undefined): Outcome => {
    if (messages.answered[i] === NEVER) return settled === undefined ? "unanswered" : "given up";
    if (messages.acked[i] !== NEVER) return "acknowledged";
    return messages.fate[i] === "indefinite" ? "in doubt" : "failed";
  };
  const counts = new Map<Outcome, number>();
  for (let i = 0; i < messages.sent.length; i++) {
    if (messages.producer[i] !== index || messages.sent[i] > at) continue;
    const settled = settledAt(messages, i, exits);
    if (settled !== undefined && settled < at) continue;
    const outcome = outcomeOf(i, settled);
    counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
  }
  return counts;
}
