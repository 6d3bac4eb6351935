/** Values that hold over intervals of time. */

/** Virtual time: microseconds since the first step of the scenario. */
export type Micros = number;

export interface Span<T> {
  readonly from: Micros;
  /** Exclusive end. */
  readonly to: Micros;
  readonly value: T;
}

export interface Change<T> {
  readonly at: Micros;
  readonly value: T;
}

/**
 * Builds spans from changes sorted by time. The first span starts at time 0 or earlier. Of several changes at the same
 * time, the last one wins.
 */
export function spansOf<T>(changes: readonly Change<T>[], end: Micros, same: (a: T, b: T) => boolean): Span<T>[] {
  const spans: Span<T>[] = [];
  changes.forEach((change, index) => {
    const to = changes[index + 1]?.at ?? end;
    const last = spans.at(-1);
    const from = last === undefined ? Math.min(0, change.at) : change.at;
    if (last !== undefined && same(last.value, change.value)) {
      spans[spans.length - 1] = { ...last, to };
    } else if (to > from || index === changes.length - 1) {
      spans.push({ from, to, value: change.value });
    }
  });
  return spans;
}

/** Returns the span that contains the given time, clamped to the first and last span. */
export function spanAt<T>(spans: readonly Span<T>[], at: Micros): Span<T> {
  return spans[Math.max(0, upperBound(spans, at, (span) => span.from) - 1)];
}

/** Returns the number of items at or before the given time. The items must be sorted by time. */
export function upperBound<T>(items: ArrayLike<T>, at: Micros, timeOf: (item: T) => Micros): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (timeOf(items[middle]) <= at) low = middle + 1;
    else high = middle;
  }
  return low;
}
