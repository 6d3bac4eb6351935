/** Panel that plots the leader's high watermark over time, and the records above it. */

import { firstFitting, type Layout } from "../picture/layout.ts";
import { latestLeader, watermarkAt } from "../picture/offset-history.ts";
import { type Point, polyline } from "../picture/polyline.ts";
import { consecutiveRuns } from "../picture/ribbon-shape.ts";
import { formatCount } from "../run/format.ts";
import { logEnd } from "../run/logs.ts";
import type { Partition, Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { time } from "../view/state.ts";
import { Name, type Panel, State } from "./panel.tsx";

/** Horizontal distance between two samples, in pixels. */
const STEP = 2;

export function watermarkPanel(run: Run, partition: Partition, layout: Layout): Panel[] {
  const { em, x0, x1 } = layout;
  const logs = run.logs.filter((log) => log.partition === partition.index);
  const offsetsAt = (at: Micros) => {
    const leader = latestLeader(partition, at);
    const end = logEnd(
      logs.find(({ broker }) => broker === leader),
      at,
    );
    return { end, watermark: leader === null ? 0 : Math.min(end, watermarkAt(run, partition, leader, at)) };
  };
  const samples = Array.from({ length: Math.floor((layout.x(run.end) - x0) / STEP) + 1 }, (_, index) =>
    offsetsAt(layout.axis.value((index * STEP) / (x1 - x0))),
  );
  const max = Math.max(0, ...samples.map(({ end }) => end));
  if (max === 0 || run.film.watermarks === undefined) return [];
  const height = Math.round(em * (layout.narrow ? 2.6 : 2.2));
  const y = (offset: number) => height - 1 - (offset / max) * (height - 3);
  const points = (key: "end" | "watermark") =>
    samples.map((sample, index): Point => [x0 + index * STEP, y(sample[key])]);
  const line = `M${polyline(points("watermark"))}`;
  const Current = () => {
    const { end, watermark } = offsetsAt(time.value);
    const detail = end === watermark ? "" : `${formatCount(end - watermark)} above it`;
    return <State layout={layout} y={height / 2} state={formatCount(watermark)} bad={false} detail={detail} />;
  };
  const plateaus = consecutiveRuns(
    samples.length,
    (index) => samples[index].watermark === samples[index - 1]?.watermark,
  );
  return [
    {
      key: "watermark",
      height: height + em * 0.2,
      drawing: (
        <>
          <Name layout={layout} y={height / 2} text="high watermark" short="HW" tone="edge" />
          <path class="above-watermark" d={`${line}L${polyline(points("end").reverse())}Z`} />
          <path class="watermark" d={line} stroke-width={em / 7} />
        </>
      ),
      labels: (
        <>
          {plateaus.map(([first, next]) => {
            const { watermark } = samples[first];
            // Where it rises by single records, every step would be a plateau.
            const stalled = watermark > 0 && max > 50;
            const text = firstFitting([`stays at ${formatCount(watermark)}`], (next - first) * STEP - em, em * 0.88);
            const above = y(samples[next - 1].end) - em * 0.3;
            const baseline = y(watermark) > height * 0.65 && above > em * 0.6 ? above : y(watermark) + em * 0.95;
            return !stalled || text === null ? null : (
              <text
                key={first}
                class="edge middle halo"
                x={x0 + ((first + next) * STEP) / 2}
                y={baseline}
                font-size={em * 0.88}
              >
                {text}
              </text>
            );
          })}
        </>
      ),
      states: <Current />,
    },
  ];
}
