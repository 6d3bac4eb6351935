/**
 * A piecewise linear axis. On a linear axis, the decisive half second of a one-minute run would be a sliver, so each
 * interval between breakpoints gets a width by its importance. The picture shows linear time beneath it.
 */

export interface Axis {
  /** Values at which the scale changes, including both ends. */
  readonly knots: readonly number[];
  /** Maps a value to a position from 0 (left) to 1 (right). */
  position(value: number): number;
  /** Inverse of `position`. */
  value(position: number): number;
}

export interface Interval {
  readonly from: number;
  readonly to: number;
}

export interface AxisOptions {
  readonly from: number;
  readonly to: number;
  /** Candidate breakpoints, in any order. */
  readonly breakpoints: readonly number[];
  /** Maximum number of breakpoints to keep. */
  readonly max: number;
  /** Breakpoints that are no further apart count as one. */
  readonly near?: number;
  /** Reference length: the width of longer intervals grows logarithmically. */
  readonly short: number;
  /** Returns the factor by which an interval's width is multiplied. */
  weight(interval: Interval): number;
}

export function elasticAxis(options: AxisOptions): Axis {
  const { from, to, short } = options;
  const knots = [from, ...selectBreakpoints(options), Math.max(to, from + 1)];
  const positions = [0];
  for (let i = 1; i < knots.length; i++) {
    const interval = { from: knots[i - 1], to: knots[i] };
    const long = 1 + 0.35 * Math.log2(1 + (interval.to - interval.from) / short);
    positions.push(positions[i - 1] + long * options.weight(interval));
  }
  const total = positions[positions.length - 1];
  const fractions = positions.map((position) => position / total);
  return {
    knots,
    position: (value) => interpolate(knots, fractions, value),
    value: (position) => interpolate(fractions, knots, position),
  };
}

/** Selects the breakpoints inside the axis, dropping the one closest to a neighbour until at most `max` remain. */
function selectBreakpoints({ from, to, breakpoints, max, near = (to - from) / 2000 }: AxisOptions): number[] {
  const chosen: number[] = [];
  for (const point of [...breakpoints].sort((a, b) => a - b)) {
    if (point - (chosen.at(-1) ?? from) > near && to - point > near) chosen.push(point);
  }
  while (chosen.length > max) {
    let closest = 0;
    let minGap = Number.POSITIVE_INFINITY;
    chosen.forEach((point, position) => {
      const gap = Math.min(point - (chosen[position - 1] ?? from), (chosen[position + 1] ?? to) - point);
      if (gap < minGap) [closest, minGap] = [position, gap];
    });
    chosen.splice(closest, 1);
  }
  return chosen;
}

/** Maps a value from one ascending scale to another by linear interpolation. */
function interpolate(source: readonly number[], target: readonly number[], value: number): number {
  let position = 1;
  while (position < source.length - 1 && value >= source[position]) position++;
  const fraction = (value - source[position - 1]) / (source[position] - source[position - 1]);
  return target[position - 1] + Math.min(1, Math.max(0, fraction)) * (target[position] - target[position - 1]);
}
