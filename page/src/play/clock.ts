/** The timers of the session on the screen: the clock that the user can switch on, and the delay of the digest. */

import { computed, effect } from "@preact/signals";
import { playing, run, time, view } from "../view/state.ts";
import { pending, type Session, sessionOf } from "./session.ts";

const TICK_MS = 200;
/** The most virtual time that one tick may let pass. */
const MAX_PASS_MS = 60_000;
/** Real time after which an unattended clock stops, so that a forgotten tab does not fill the memory. */
const UNATTENDED_MS = 120_000;
/** The digest takes a run to its end, so it is computed only after this long without an input. */
const SETTLE_MS = 600;

export function startClock(): void {
  const shown = computed(() => (view.value === "course" ? undefined : sessionOf(run.value)));

  effect(() => {
    const session = shown.value;
    const pace = session?.pace.value ?? null;
    if (session === undefined || pace === null) return undefined;
    // Each turn shows that somebody attends.
    session.turn.value;
    return runClock(session, pace);
  });

  // Only Details shows the digest. Elsewhere, a click would have to wait for it.
  effect(() => {
    const session = shown.value;
    if (session === undefined || view.value !== "details" || session.state.value.digest !== "") return undefined;
    const timer = setTimeout(() => session.settle(), SETTLE_MS);
    return () => clearTimeout(timer);
  });
}

/** Returns the function that stops the clock. */
function runClock(session: Session, pace: number): () => void {
  const started = performance.now();
  let last = started;
  let isRunning = true;

  const tick = async () => {
    if (!isRunning) return;
    const now = performance.now();
    // A simulator that cannot keep up makes time slower, and not the steps longer.
    const ms = Math.min(MAX_PASS_MS, Math.ceil(Math.min(now - last, 5 * TICK_MS) * pace));
    last = now;

    const showsPresent = !playing.peek() && !document.hidden && time.peek() >= session.state.peek().end;
    if (now - started > UNATTENDED_MS) session.pace.value = null;
    else if (showsPresent && pending.peek() === 0) await session.pass(ms);
    setTimeout(tick, TICK_MS);
  };
  setTimeout(tick, TICK_MS);
  return () => (isRunning = false);
}
