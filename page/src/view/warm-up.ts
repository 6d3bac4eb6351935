/** Does the work that only the first seeks would have: compiling code, building indexes, and loading fonts. */

import { goTo, run, time } from "./state.ts";

const SEEKS = 8;
/** The page opens later by this time and one seek, at most. */
const BUDGET_MS = 200;
/** A render can lead to another one, each in a microtask: the time line and the cluster first measure their room. */
const MICROTASKS = 10;

/** Seeks through the run and back. It waits only for microtasks, so the browser paints none of it and handles no input. */
export async function warmUp(): Promise<void> {
  const [at, end] = [time.value, run.value?.end ?? 0];
  await layOut();
  const deadline = performance.now() + BUDGET_MS;
  for (let index = 0; index < SEEKS && performance.now() < deadline; index++) {
    // In steps of three eighths, so that the first few already reach all parts of the run.
    goTo((end * (((3 * index) % SEEKS) + 0.5)) / SEEKS);
    await layOut();
  }
  time.value = at;
}

async function layOut(): Promise<void> {
  for (let turn = 0; turn < MICROTASKS; turn++) await Promise.resolve();
  document.body.getBoundingClientRect();
}
