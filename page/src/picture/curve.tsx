/** Draws a count of pending items over time and labels its peaks. */

import { formatCount, formatDuration } from "../run/format.ts";
import type { Curve } from "../run/messages.ts";
import type { Micros } from "../run/spans.ts";
import { firstFitting, type Layout, textWidth } from "./layout.ts";
import { Pill } from "./marks.tsx";
import { curvePath, findPeaks, type Peak } from "./peaks.ts";

export interface PlotProps {
  readonly curve: Curve;
  /** The count at the top of the plot. */
  readonly max: number;
  /** Smaller peaks get no label. */
  readonly minPeak: number;
  readonly end: Micros;
  /** Describes the outcome of the items pending at the given time, such as `all acknowledged`; null says nothing. */
  describeOutcome(at: Micros): string | null;
  readonly layout: Layout;
  readonly height: number;
}

export function CurvePlot({ curve, max, end, layout, height }: PlotProps) {
  const y = (value: number) => height - (value / max) * (height - 2);
  const line = curvePath(curve, layout.x0, layout.x(end), layout.x, y);
  return (
    <>
      <path class="waits" d={`${line}V${height}H${layout.x0}Z`} />
      <path class="waits-edge" d={line} stroke-width={layout.em / 8} />
    </>
  );
}

export function CurveLabels(props: PlotProps) {
  const peaks = findPeaks(props.curve, props.minPeak);
  return (
    <>
      {peaks.map((peak, index) => (
        <Label key={peak.top} peak={peak} next={peaks[index + 1]} {...props} />
      ))}
    </>
  );
}

/** Labels a peak with its count and outcome, if there is space. */
function Label({ peak, next, describeOutcome, layout, height }: PlotProps & { peak: Peak; next: Peak | undefined }) {
  const { em, x1 } = layout;
  const x = layout.x(peak.top);
  const y = height - em * 0.35;
  const size = em * 1.1;
  const count = formatCount(peak.count);
  // A bare number could be taken for the count at the playhead, or for a total.
  const text = firstFitting([`peak ${count}`, count], x - layout.x(peak.from) - size + em * 0.5, size, true);
  if (text === null) return null;

  const width = textWidth(text, size, true) + size;
  const outcome = peak.over !== null && layout.x(peak.over) - x < 2 * em ? describeOutcome(peak.top) : null;
  const time = (peak.over ?? 0) - peak.top;
  const labels =
    outcome === null ? [] : [`${outcome} ${time < 1000 ? "at once" : `within ${formatDuration(time)}`}`, outcome];
  // Keep the text clear of the falling slope.
  const textX = layout.x(peak.over ?? peak.top) + em * 0.6;
  const label = firstFitting(labels, (next === undefined ? x1 : layout.x(next.from)) - textX, em * 0.92);
  return (
    <>
      <Pill text={text} x={x - width / 2 - em * 0.2} y={height - size * 0.72} size={size} />
      {label !== null && (
        <text class="halo" x={textX} y={y} font-size={em * 0.92}>
          {label}
        </text>
      )}
    </>
  );
}
