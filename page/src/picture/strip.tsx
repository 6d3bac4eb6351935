/** Draws a partition's logs at one instant: shared, divergent, truncated and removed ranges. */

import { formatCount } from "../run/format.ts";
import { compare, type EpochRange, logAt, type TruncatedRange } from "../run/logs.ts";
import { memoize } from "../run/memoize.ts";
import { brokerName, brokerRows, type Partition, type Run } from "../run/run.ts";
import { type Micros, spanAt } from "../run/spans.ts";
import type { Interval } from "./axis.ts";
import { firstFitting, type Layout } from "./layout.ts";
import { Pill } from "./marks.tsx";
import { type RemovedRange, removedRanges, watermarkAt } from "./offset-history.ts";
import { OffsetNumbers, offsetAxis } from "./offsets.tsx";

export interface Strip {
  readonly broker: number;
  readonly same: readonly EpochRange[];
  readonly different: readonly EpochRange[];
  /** `truncated` is false for records that were missing when the broker opened its log again. */
  readonly lost: readonly (TruncatedRange & { readonly truncated: boolean })[];
  readonly removed: readonly RemovedRange[];
  /** The high watermark, if this replica leads. */
  readonly watermark: number | null;
}

/** Compares each log with the leader's, or with the longest log if there is no leader. */
export function stripsOf(run: Run, partition: Partition, at: Micros): Strip[] {
  const logs = brokerRows(partition).map((broker) => {
    const log = run.logs.find((log) => log.broker === broker && log.partition === partition.index);
    return { broker, ...(log === undefined ? { ranges: [], lost: [] } : logAt(log, at)) };
  });
  const { leader } = spanAt(partition.history, at).value;
  const end = ({ ranges }: { ranges: EpochRange[] }) => ranges.at(-1)?.next ?? 0;
  const reference = logs.find(({ broker }) => broker === leader) ?? [...logs].sort((a, b) => end(b) - end(a))[0];
  const truncations = memoize(
    run,
    "truncation times",
    () => new Set(run.facts.flatMap(({ kind, who, at }) => (kind === "truncated" ? `${who} ${at}` : []))),
  );
  return logs.map(({ broker, ranges, lost }) => {
    const parts = ranges.map((range) => compare(range, reference.ranges));
    const name = brokerName(run, partition, broker);
    return {
      broker,
      same: parts.flatMap(({ same }) => same),
      different: parts.flatMap(({ different }) => different),
      lost: lost.map((range) => ({ ...range, truncated: truncations.has(`${name} ${range.at}`) })),
      removed: removedRanges(run, partition, broker, at),
      watermark: broker === leader ? Math.min(end(reference), watermarkAt(run, partition, broker, at)) : null,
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

/** A range with at most this share of a log is a sliver, such as a record that a follower is about to copy. */
const SLIVER_SHARE = 0.01;
/** With this weight, a sliver is still visible, but does not look like hundreds of records. */
const SLIVER_WEIGHT = 0.15;

/** Returns the relative width of a range of offsets. Lost records are the point of the picture, however few. */
export function offsetWeight(strips: readonly Strip[], end: number, { from, to }: Interval): number {
  const hasLoss = strips.some(({ lost }) => lost.some(({ first, next }) => first < to && from < next));
  return hasLoss || to - from > end * SLIVER_SHARE ? 1 : SLIVER_WEIGHT;
}

export function LogStrips({ strips, layout, top, row, mark }: Props) {
  const { em } = layout;
  const ranges = strips.flatMap(({ same, different, lost, removed }) => [
    ...same,
    ...different,
    ...lost,
    ...removed.slice(0, 4),
  ]);
  const end = Math.max(1, ...ranges.map(({ next }) => next));
  const breakpoints = [
    ...new Set([
      ...ranges.flatMap(({ first, next }) => [first, next]),
      ...strips.flatMap(({ watermark }) => watermark ?? []),
    ]),
  ];
  const axis = offsetAxis(layout, { end, breakpoints, weight: (interval) => offsetWeight(strips, end, interval) });
  const { x } = axis;
  return (
    <g>
      <OffsetNumbers axis={axis} em={em} y={top - em * 0.35} />
      {strips.map((strip, index) => (
        <Row key={strip.broker} strip={strip} x={x} y={top + index * row} layout={layout} height={row * 0.45} />
      ))}
      {mark !== null && <path class="mark" d={`M${x(mark)} ${top}v${strips.length * row}`} stroke-width={em / 6} />}
    </g>
  );
}

interface RowProps {
  readonly strip: Strip;
  x(offset: number): number;
  readonly y: number;
  readonly layout: Layout;
  /** Height of the log. What it has lost is drawn beneath it, if other records have taken the place. */
  readonly height: number;
}

function Row({ strip, x, y, layout, height }: RowProps) {
  const size = Math.min(layout.em * 0.92, height * 0.8);
  const box = ({ first, next }: { first: number; next: number }, kind: string, words: string[], top = y) => {
    const [x0, x1] = [x(first), x(next)];
    const count = formatCount(next - first);
    const labels = kind === "isr" ? words : [...words.map((text) => `${count} ${text}`), count];
    const text = firstFitting(labels, x1 - x0 - size * 1.4, size, true);
    const [middleX, middleY] = [(x0 + x1) / 2, top + height / 2];
    const plain = kind === "isr" || kind === "removed";
    return (
      <g key={`${kind} ${first} ${next} ${words}`}>
        <rect class={kind} x={x0} y={top} width={Math.max(1, x1 - x0 - 1)} height={height - 1} />
        {text !== null && !plain && <Pill text={text} x={middleX} y={middleY} size={size} />}
        {text !== null && plain && (
          <text
            class={kind === "isr" ? "strong middle" : "soft middle"}
            x={middleX}
            y={middleY + size * 0.33}
            font-size={size}
          >
            {text}
          </text>
        )}
      </g>
    );
  };
  const end = Math.max(0, ...[...strip.same, ...strip.different].map(({ next }) => next));
  // The label of an epoch must not lie under a removed range.
  const kept = strip.removed.at(-1)?.next ?? 0;
  return (
    <g>
      {strip.same.map((range) => range.first < kept && box({ ...range, next: Math.min(kept, range.next) }, "isr", []))}
      {strip.same.map(
        (range) =>
          range.next > kept && box({ ...range, first: Math.max(kept, range.first) }, "isr", [`epoch ${range.epoch}`]),
      )}
      {strip.different.map((range) => box(range, "hatch", ["that the leader does not have", "only here"]))}
      {strip.removed.map((range) =>
        box(range, "removed", range.by === "deleted" ? ["deleted"] : ["removed by compaction", "compacted"]),
      )}
      {strip.lost.map((range) =>
        box(
          range,
          "cut",
          range.truncated ? ["cut off"] : ["lost from the disk", "lost"],
          range.first < end ? y + height : y,
        ),
      )}
      {strip.watermark !== null && (
        <WatermarkFlag offset={strip.watermark} x={x(strip.watermark)} y={y} height={height} layout={layout} />
      )}
    </g>
  );
}

function WatermarkFlag({
  offset,
  x,
  y,
  height,
  layout,
}: {
  offset: number;
  x: number;
  y: number;
  height: number;
  layout: Layout;
}) {
  const { em } = layout;
  const left = x > (layout.x0 + layout.x1) / 2;
  return (
    <>
      <path class="watermark" d={`M${x} ${y - 2}v${height * 1.85}`} stroke-width={em / 6} />
      <text
        class={`edge halo ${left ? "end" : ""}`}
        x={x + em * (left ? -0.4 : 0.4)}
        y={y + height * 1.8}
        font-size={em * 0.85}
      >
        high watermark {formatCount(offset)}
      </text>
    </>
  );
}
