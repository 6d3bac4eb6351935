/** Moves the playhead through a script, and says what is in flight meanwhile. */

import { computed, signal } from "@preact/signals";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { type Instant, instantOf, type Pace, scriptOf } from "./script.ts";

/** A hidden tab gets no frames, and must not jump ahead when it is shown again. */
const MAX_FRAME_MS = 250;

/** The instant of the script that is being played. While it is null, the picture is that of the playhead. */
export const instant = signal<Instant | null>(null);

/** The time of the picture during a motion. It changes far less often than `instant`. */
export const shownChange = computed(() => instant.value?.at ?? null);

let frame = 0;

/** Shows how the picture at `from` becomes the one at `to`, unless the user has asked for less motion. */
export function play(run: Run, from: Micros, to: Micros, pace: Pace = "calm"): void {
  stopMotion();
  const beats = matchMedia("(prefers-reduced-motion: reduce)").matches ? [] : scriptOf(run, from, to, pace);
  let elapsed = 0;
  let last = performance.now();

  const tick = (now: number) => {
    elapsed += Math.min(MAX_FRAME_MS, Math.max(0, now - last));
    last = now;
    const next = instantOf(beats, elapsed);
    if (next !== null) frame = requestAnimationFrame(tick);
    instant.value = next;
  };
  tick(last);
}

export function stopMotion(): void {
  cancelAnimationFrame(frame);
  instant.value = null;
}
