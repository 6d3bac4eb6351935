/** Caches values derived from a run: runs are immutable, and the playhead moves sixty times a second. */

import type { Run } from "./run.ts";

const caches = new WeakMap<Run, Map<string, unknown>>();

/** Computes a value once per run. `key` must include every input other than the run. */
export function memoize<T>(run: Run, key: string, compute: () => T): T {
  let cache = caches.get(run);
  if (cache === undefined) {
    cache = new Map();
    caches.set(run, cache);
  }
  if (!cache.has(key)) cache.set(key, compute());
  return cache.get(key) as T;
}
