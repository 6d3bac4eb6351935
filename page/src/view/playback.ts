/**
 * Advances the playhead during playback, evenly along the elastic axis so that short decisive intervals stay visible.
 */

import { effect } from "@preact/signals";
import { goTo, moments, playing, run, time } from "./state.ts";

/** Playback time of an interval between two key moments. */
const INTERVAL_MS = 2500;

export function startPlaybackLoop(): void {
  effect(() => {
    if (!playing.value) return undefined;
    if (time.peek() >= (run.peek()?.end ?? 0)) goTo(0);
    let last = performance.now();
    let frame = requestAnimationFrame(function tick(now) {
      advance(now - last);
      last = now;
      if (playing.peek()) frame = requestAnimationFrame(tick);
    });
    return () => cancelAnimationFrame(frame);
  });
}

function advance(elapsed: number): void {
  const stops = moments.peek();
  const next = stops.find((at) => at > time.peek());
  if (next === undefined) {
    playing.value = false;
    return;
  }
  const from = stops.findLast((at) => at <= time.peek()) ?? 0;
  const interval = Math.max(1000, next - from);
  const speed = Math.min(interval / INTERVAL_MS, 2_000_000 / 1000);
  goTo(Math.min(next, time.peek() + Math.max(1, speed * elapsed)));
}
