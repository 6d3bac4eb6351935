/** Finds the peaks of a curve, which get a label in the picture. */

import type { Curve } from "../run/messages.ts";
import type { Micros } from "../run/spans.ts";
import { type Point, polyline } from "./polyline.ts";

export interface Peak {
  readonly from: Micros;
  /** Time at which the count started to fall from its maximum. */
  readonly top: Micros;
  readonly count: number;
  /** Time at which the count had fallen to a twentieth of the maximum; null if it never did. */
  readonly over: Micros | null;
}

export function findPeaks(curve: Curve, min = 15): Peak[] {
  const high = Math.max(min, curve.max / 4);
  const peaks: Peak[] = [];
  let peak: Peak | null = null as Peak | null;
  let low: Micros = 0;
  for (let i = 0; i < curve.at.length; i++) {
    const [at, count] = [curve.at[i], curve.count[i]];
    // The count is constant until the next change.
    const until = curve.at[i + 1] ?? at;
    if (peak === null) {
      if (count <= high / 8) low = at;
      if (count >= high) peak = { from: low, top: until, count, over: null };
    } else if (count >= peak.count) {
      peak = { from: peak.from, top: until, count, over: null };
    } else if (count <= peak.count / 20) {
      peaks.push({ ...peak, over: at });
      [peak, low] = [null, at];
    }
  }
  return peak === null ? peaks : [...peaks, peak];
}

/** Returns SVG path data for the curve. Uses the maximum in each pixel, so short spikes stay visible. */
export function curvePath(
  curve: Curve,
  x0: number,
  x1: number,
  x: (at: Micros) => number,
  y: (count: number) => number,
) {
  const points: Point[] = [[x0, y(0)]];
  let [pixel, highest, last, i] = [x0, 0, 0, 0];
  const put = (to: number) => {
    points.push([pixel, y(highest)]);
    // The count is constant between two changes.
    if (to > pixel + 1) points.push([pixel, y(last)], [to - 1, y(last)]);
  };
  for (; i < curve.at.length; i++) {
    const here = Math.min(x1, x(curve.at[i]));
    if (here !== pixel) {
      put(here);
      [pixel, highest] = [here, 0];
    }
    last = curve.count[i];
    highest = Math.max(highest, last);
  }
  put(x1 + 1);
  return `M${polyline(points)}`;
}
