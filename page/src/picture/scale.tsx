/** The linear time scale beneath the elastic axis. */

import { isGrave } from "../run/findings.ts";
import { formatDuration } from "../run/format.ts";
import type { Run } from "../run/run.ts";
import { covered, time } from "../view/state.ts";
import { firstFitting, type Layout } from "./layout.ts";
import { FindingMark } from "./marks.tsx";

/** Labels each interval with its duration. */
export function Durations({ layout, y }: { layout: Layout; y: number }) {
  const { knots } = layout.axis;
  const size = layout.em * 0.88;
  // The length of an interval that has not ended would give the answer away.
  const until = covered.value ? time.value : Number.POSITIVE_INFINITY;
  return (
    <g>
      {knots.slice(1).map((to, index) => {
        const [x0, x1] = [layout.x(knots[index]), layout.x(to)];
        const text = formatDuration(to - knots[index]);
        return to > until || firstFitting([text], x1 - x0 - 6, size) === null ? null : (
          <text key={to} class="soft middle halo" x={(x0 + x1) / 2} y={y} font-size={size}>
            {text}
          </text>
        );
      })}
    </g>
  );
}

/** Connects each knot of the elastic axis to its position on the linear scale. */
export function ScaleConnectors({ layout, top, height }: { layout: Layout; top: number; height: number }) {
  const lines = layout.axis.knots.map((at) => `M${layout.x(at)} ${top}L${linearX(layout, at)} ${top + height}`);
  return (
    <>
      <path class="slants" d={lines.join("")} stroke-width={layout.em / 10} />
      <path class="track" d={`M${layout.x0} ${top + height}H${layout.x1}`} stroke-width={layout.em / 6.5} />
    </>
  );
}

/** Marks the moment of each finding. The gravest are drawn last, so that they lie on top. */
export function FindingMarks({ run, layout, y }: { run: Run; layout: Layout; y: number }) {
  const until = covered.value ? time.value : run.end;
  return (
    <g>
      {run.findings
        .toReversed()
        .map(
          (finding, index) =>
            finding.at <= until && (
              <FindingMark
                key={index}
                x={layout.x(finding.at)}
                y={y}
                size={layout.em * 0.36}
                isGrave={isGrave(finding)}
              />
            ),
        )}
    </g>
  );
}

export function linearX(layout: Layout, at: number): number {
  const end = layout.axis.knots[layout.axis.knots.length - 1];
  return layout.x0 + (at / end) * (layout.x1 - layout.x0);
}
