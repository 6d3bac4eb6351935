/** Draws a count of pending items over time and labels its peaks. */

import { formatCount, formatDuration } from "../run/format.ts";
import type { Curve } from "../run/messages.ts";
import type { Micros } from "../run/spans.ts";
import { firstFitting, type Layout, textWidth } from "./layout.ts";
import { curvePath, findPeaks, type Peak } from "./peaks.ts";

interface Props {
  readonly curve: Curve;
  /** The highest value of another curve on the same scale. */
  readonly max: number;
  readonly end: Micros;
  /** Describes the outcome of the items pending at the given time, such as `all acknowledged`. */
  describeOutcome(at: Micros): string;
  readonly layout: Layout;
  readonly top: number;
  readonly height: number;
}

export function CurvePlot({ curve, max, end, describeOutcome, layout, top, height }: Props) {
  const { x0, em } = layout;
  const x1 = layout.x(end);
  const bottom = top + height;
  const highest = Math.max(40, curve.max, max);
  const y = (value: number) => Math.round((bottom - (value / highest) * height) * 2) / 2;
  const line = curvePath(curve, x0, x1, layout.x, y);
  const peaks = findPeaks(curve);
  return (
    <g>
      <path class="waits" d={`${line}V${bottom}H${x0}Z`} />
      <path class="waits-edge" d={line} stroke-width={em / 6.5} />
      {peaks.map((peak, index) => (
        <Label
          key={peak.top}
          peak={peak}
          next={peaks[index + 1]}
          describeOutcome={describeOutcome}
          layout={layout}
          y={bottom - em * 0.8}
          peakY={y(peak.count)}
        />
      ))}
    </g>
  );
}

interface LabelProps {
  readonly peak: Peak;
  readonly next: Peak | undefined;
  describeOutcome(at: Micros): string;
  readonly layout: Layout;
  readonly y: number;
  /** Y coordinate of the peak's top. */
  readonly peakY: number;
}

/** Labels a peak with its count and outcome, if there is space. */
function Label({ peak, next, describeOutcome, layout, y, peakY }: LabelProps) {
  const { em, x1 } = layout;
  const x = layout.x(peak.top);
  const size = em * 1.55;
  const wide = x - layout.x(peak.from) > textWidth(formatCount(peak.count), size, true) * 1.5;
  if (!wide) return null;
  const sudden = peak.over !== null && layout.x(peak.over) - x < 2 * em;
  const time = peak.over === null ? 0 : peak.over - peak.top;
  const after = sudden
    ? `${describeOutcome(peak.top)} ${time < 1000 ? "at once" : `within ${formatDuration(time)}`}`
    : "";
  // Keep the text clear of the falling slope.
  const textX = Math.max(x + em * 1.1, layout.x(peak.over ?? peak.top) + em * 0.6);
  const space = (next === undefined ? x1 : layout.x(next.from)) - textX - em * 0.3;
  const small = em * 0.9;
  const label =
    firstFitting([after], space, em, true) ?? firstFitting([after, after.replace(/^all /, "")], space, small, true);
  return (
    <>
      <text class="strong bad end" x={x - em * 0.7} y={y - peakY < size ? peakY - em * 0.4 : y} font-size={size}>
        {formatCount(peak.count)}
      </text>
      {label !== null && (
        <text class="strong" x={textX} y={y} font-size={firstFitting([label], space, em, true) === null ? small : em}>
          {label}
        </text>
      )}
    </>
  );
}
