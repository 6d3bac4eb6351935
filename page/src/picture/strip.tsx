/** Draws a partition's logs at one instant: shared, divergent and truncated ranges. */

import { formatCount } from "../run/format.ts";
import { compare, type EpochRange, logAt, type TruncatedRange } from "../run/logs.ts";
import type { Partition, Run } from "../run/run.ts";
import { type Micros, spanAt } from "../run/spans.ts";
import { firstFitting, type Layout } from "./layout.ts";
import { OffsetNumbers, offsetAxis } from "./offsets.tsx";

export interface Strip {
  readonly broker: number;
  readonly same: readonly EpochRange[];
  readonly different: readonly EpochRange[];
  readonly lost: readonly TruncatedRange[];
}

/** Compares each log with the leader's, or with the longest log if there is no leader. */
export function stripsOf(run: Run, partition: Partition, at: Micros): Strip[] {
  const logs = partition.brokers.map((broker) => {
    const log = run.logs.find((log) => log.broker === broker && log.partition === partition.index);
    return { broker, ...(log === undefined ? { ranges: [], lost: [] } : logAt(log, at)) };
  });
  const { leader } = spanAt(partition.history, at).value;
  const end = ({ ranges }: { ranges: EpochRange[] }) => ranges.at(-1)?.next ?? 0;
  const reference = logs.find(({ broker }) => broker === leader) ?? [...logs].sort((a, b) => end(b) - end(a))[0];
  return logs.map(({ broker, ranges, lost }) => {
    const parts = ranges.map((range) => compare(range, reference.ranges));
    return {
      broker,
      same: parts.flatMap(({ same }) => same),
      different: parts.flatMap(({ different }) => different),
      lost,
    };
  });
}

interface Props {
  readonly strips: readonly Strip[];
  readonly layout: Layout;
  readonly top: number;
  readonly row: number;
  /** The offset of a message that is followed. */
  readonly mark: number | null;
}

export function LogStrips({ strips, layout, top, row, mark }: Props) {
  const { em } = layout;
  const ranges = strips.flatMap(({ same, different, lost }) => [...same, ...different, ...lost]);
  const end = Math.max(1, ...ranges.map(({ next }) => next));
  const breakpoints = [...new Set(ranges.flatMap(({ first, next }) => [first, next]))];
  const axis = offsetAxis(layout, { end, breakpoints });
  const { x } = axis;
  return (
    <g>
      <OffsetNumbers axis={axis} y={top - em * 0.5} />
      {strips.map((strip, index) => (
        <Row key={strip.broker} strip={strip} x={x} y={top + index * row} em={em} row={row} />
      ))}
      {mark !== null && (
        <path class="mark" d={`M${x(mark)} ${top - em * 0.2}V${top + strips.length * row}`} stroke-width={em / 6} />
      )}
    </g>
  );
}

function Row({
  strip,
  x,
  y,
  em,
  row,
}: {
  strip: Strip;
  x: (offset: number) => number;
  y: number;
  em: number;
  row: number;
}) {
  const height = row * 0.44;
  const lower = y + row * 0.12;
  const box = (range: EpochRange, kind: string, labels: string[], top: number, boxHeight: number) => {
    const [x0, x1] = [x(range.first), x(range.next)];
    const text = firstFitting(labels, x1 - x0 - em, em * 0.95, true);
    return (
      <g key={`${kind} ${range.first} ${range.epoch}`}>
        <rect class={kind} x={x0} y={top} width={Math.max(1, x1 - x0 - 2)} height={boxHeight} />
        {text !== null && (
          <text
            class={`strong middle halo ${kind === "isr" ? "" : "bad"}`}
            x={(x0 + x1) / 2}
            y={top + boxHeight / 2 + em * 0.35}
            font-size={em * 0.95}
          >
            {text}
          </text>
        )}
      </g>
    );
  };
  const size = (range: EpochRange) => formatCount(range.next - range.first);
  return (
    <g>
      {strip.same.map((range) => box(range, "isr", [`epoch ${range.epoch}`, `${range.epoch}`], lower, height))}
      {strip.different.map((range) =>
        box(
          range,
          "hatch",
          [`${size(range)} that the leader does not have`, `${size(range)} only here`, size(range)],
          lower,
          height,
        ),
      )}
      {strip.lost.map((range) =>
        box(range, "cut", [`${size(range)} cut off`, size(range)], lower + height + 3, row * 0.34),
      )}
    </g>
  );
}
