/** Draws a partition's transactional records at one instant, and each consumer's position. */

import { clusterStateAt } from "../cluster/from-film.ts";
import { formatCount } from "../run/format.ts";
import { lastDeletion } from "../run/lifetime.ts";
import { positionAt } from "../run/reads.ts";
import type { Client, Partition, Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { type RecordRange, recordRangesAt } from "../run/transactions.ts";
import { firstFitting, type Layout } from "./layout.ts";
import { Pill } from "./marks.tsx";
import { OffsetNumbers, offsetAxis } from "./offsets.tsx";

export function readersOf(run: Run, partition: Partition): Client[] {
  const reads = new Set(run.reads.filter((read) => read.partition === partition.index).map(({ client }) => client));
  return run.clients.filter(({ name }) => reads.has(name)).slice(0, 4);
}

export interface ReaderPosition {
  readonly name: string;
  readonly next: number;
}

/** Returns the positions of the cluster view, which are past markers. A consumer that has left stays at its last read. */
export function readerPositions(run: Run, partition: Partition, at: Micros): ReaderPosition[] {
  const { consumers } = clusterStateAt(run, at);
  return readersOf(run, partition).map(({ name }) => {
    const positions = consumers.find((consumer) => consumer.name === name)?.positions;
    const offset = positions?.find((position) => position.partition === partition.name)?.offset;
    return { name, next: offset ?? positionAt(run, name, partition.index, at) };
  });
}

interface Props {
  readonly readers: readonly ReaderPosition[];
  readonly run: Run;
  readonly partition: Partition;
  readonly layout: Layout;
  readonly at: Micros;
  readonly top: number;
  readonly row: number;
}

const LABELS = { open: "open", committed: "committed", aborted: "aborted" } as const;
const CLASSES = { open: "hatch", committed: "isr", aborted: "cut" } as const;

export function TransactionLog({ readers, run, partition, layout, at, top, row }: Props) {
  const { em, x0, x1 } = layout;
  const intervals = recordRangesAt(run, partition.index, at);
  const end = Math.max(1, intervals.at(-1)?.next ?? 0, ...readers.map(({ next }) => next));
  const breakpoints = intervals.flatMap(({ first, next }) => [first, next]);
  // Give more space to records of open transactions.
  const hasOpenRecords = ({ from, to }: { from: number; to: number }) =>
    intervals.some(({ first, next, verdict }) => verdict === "open" && first < to && next > from);
  // A marker is one offset between two transactions.
  const weight = (range: { from: number; to: number }) =>
    hasOpenRecords(range) ? 1.5 : range.to - range.from === 1 ? 0.2 : 1;
  const axis = offsetAxis(layout, { end, breakpoints, weight });
  const { x } = axis;
  return (
    <g>
      <OffsetNumbers axis={axis} em={em} y={top - em * 0.35} />
      {intervals.map((interval) => (
        <Records
          key={interval.first}
          interval={interval}
          x0={x(interval.first)}
          x1={x(interval.next)}
          y={top + row * 0.08}
          height={row * 0.84}
          em={em}
        />
      ))}
      {run.markers
        .filter(
          (marker) =>
            marker.partition === partition.index && lastDeletion(partition, at) < marker.at && marker.at <= at,
        )
        .map(({ offset, commit }) => {
          const text = firstFitting(
            [commit ? "commit" : "abort", commit ? "✓" : "✕"],
            x(offset + 1) - x(offset) - 2,
            em,
          );
          return (
            <text key={offset} class="soft middle" x={(x(offset) + x(offset + 1)) / 2} y={top + row / 2 + em * 0.35}>
              {text}
            </text>
          );
        })}
      {readers.map(({ name, next }, index) => {
        const y = top + (index + 1.5) * row;
        return (
          <g key={name}>
            <path class="read" d={`M${x0} ${y}H${x(next)}`} stroke-width={em / 2.2} />
            <path class="unread" d={`M${x(next)} ${y}H${x1}`} stroke-width={em / 8} stroke-dasharray="2 6" />
            <path class="reader" d={`M${x(next)} ${y - em * 0.55}V${y + em * 0.55}`} stroke-width={em / 4} />
          </g>
        );
      })}
    </g>
  );
}

function Records({
  interval,
  x0,
  x1,
  y,
  height,
  em,
}: {
  interval: RecordRange;
  x0: number;
  x1: number;
  y: number;
  height: number;
  em: number;
}) {
  const size = formatCount(interval.next - interval.first);
  const text = firstFitting([`${size} ${LABELS[interval.verdict]}`, size], x1 - x0 - em, em, true);
  return (
    <>
      <rect class={CLASSES[interval.verdict]} x={x0} y={y} width={Math.max(1, x1 - x0 - 1)} height={height} />
      {text !== null && interval.verdict !== "committed" && (
        <Pill text={text} x={(x0 + x1) / 2} y={y + height / 2} size={em} />
      )}
      {text !== null && interval.verdict === "committed" && (
        <text class="strong middle" x={(x0 + x1) / 2} y={y + height / 2 + em * 0.35}>
          {text}
        </text>
      )}
    </>
  );
}
