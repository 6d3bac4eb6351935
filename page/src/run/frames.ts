/** Network frames, stored as columns in send order. */

import { NEVER } from "./messages.ts";
import type { Run } from "./run.ts";
import { type Micros, upperBound } from "./spans.ts";

export interface Frames {
  readonly sent: Float64Array;
  /** Time of delivery, or `NEVER`. */
  readonly taken: Float64Array;
  /** Indices into `processes`. */
  readonly from: Int32Array;
  readonly to: Int32Array;
  /** API key; a response has the key of its request. */
  readonly api: Int32Array;
  readonly answer: Int32Array;
  readonly bytes: Int32Array;
  readonly processes: readonly string[];
  /** API names by key. */
  readonly apis: Readonly<Record<string, string>>;
}

export interface Frame {
  readonly index: number;
  readonly sent: Micros;
  readonly taken: Micros | null;
  readonly from: string;
  readonly to: string;
  /** `Fetch`, or `Fetch answer` */
  readonly name: string;
  readonly answer: boolean;
  readonly bytes: number;
}

/** Returns up to `max` frames sent between two times. */
export function framesBetween({ frames }: Run, from: Micros, to: Micros, max: number): Frame[] {
  const first = upperBound(frames.sent, from - 1, (at) => at);
  const next = Math.min(
    first + max,
    upperBound(frames.sent, to, (at) => at),
  );
  return Array.from({ length: next - first }, (_, row) => {
    const index = first + row;
    const answer = frames.answer[index] === 1;
    const name = frames.apis[String(frames.api[index])] ?? "other bytes";
    return {
      index,
      sent: frames.sent[index],
      taken: frames.taken[index] === NEVER ? null : frames.taken[index],
      from: frames.processes[frames.from[index]] ?? "",
      to: frames.processes[frames.to[index]] ?? "",
      name: answer ? `${name} answer` : name,
      answer,
      bytes: frames.bytes[index],
    };
  });
}
