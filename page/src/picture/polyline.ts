/** Turns samples into a short path. The browser strokes a whole path again wherever the playhead crosses it. */

export type Point = readonly [x: number, y: number];

/** How far a line may be from a sample, in pixels. */
export const TOLERANCE = 0.2;

/** Returns the points that a line needs to pass all of them within `TOLERANCE` (Ramer, Douglas and Peucker). */
export function simplified(points: readonly Point[]): Point[] {
  const kept = new Set([0, points.length - 1]);
  const pending = [[0, points.length - 1]];
  for (const [first, last] of pending) {
    let [farthest, most] = [-1, TOLERANCE];
    for (let index = first + 1; index < last; index++) {
      const distance = distanceToSegment(points[index], points[first], points[last]);
      if (distance > most) [farthest, most] = [index, distance];
    }
    if (farthest < 0) continue;
    kept.add(farthest);
    pending.push([first, farthest], [farthest, last]);
  }
  return points.filter((_, index) => kept.has(index));
}

export function distanceToSegment(point: Point, from: Point, to: Point): number {
  const x = point[0] - from[0];
  const y = point[1] - from[1];
  const dx = to[0] - from[0];
  const dy = to[1] - from[1];
  const along = Math.min(1, Math.max(0, (x * dx + y * dy) / (dx * dx + dy * dy || 1)));
  return Math.sqrt((x - along * dx) ** 2 + (y - along * dy) ** 2);
}

/** Returns SVG path data without its first command, which is `M` for a new line and `L` to continue one. */
export function polyline(points: readonly Point[]): string {
  return simplified(points)
    .map(([x, y]) => `${x} ${Math.round(y * 100) / 100}`)
    .join("L");
}
