/** Draws a consumer group's partition assignment over time. */

import type { Group, Run } from "../run/run.ts";
import { statusAt } from "../run/run.ts";
import type { Span } from "../run/spans.ts";
import { type Owner, ownerSpans } from "../run/subject.ts";
import { firstFitting, type Layout } from "./layout.ts";
import { Pill, StatusMark } from "./marks.tsx";

/** Partitions that have the same owners throughout the run. */
export interface OwnerRow {
  readonly partitions: readonly number[];
  readonly spans: readonly Span<Owner>[];
}

/**
 * Returns one row for each partition if there are at most `limit`. Otherwise, partitions with the same history share a
 * row, and those that were without a reader for longest come first.
 */
export function ownerRows(run: Run, group: Group, limit: number): OwnerRow[] {
  const single = group.partitions.map((index) => ({ partitions: [index], spans: ownerSpans(run, group.name, index) }));
  if (single.length <= limit) return single;
  const merged = new Map<string, OwnerRow>();
  for (const { partitions, spans } of single) {
    const key = JSON.stringify(spans);
    merged.set(key, { partitions: [...(merged.get(key)?.partitions ?? []), ...partitions], spans });
  }
  const idleTime = ({ spans }: OwnerRow) =>
    spans.reduce((sum, { from, to, value }) => sum + (value.idle ? to - from : 0), 0);
  return [...merged.values()].sort((a, b) => idleTime(b) - idleTime(a) || b.partitions.length - a.partitions.length);
}

interface Props {
  readonly run: Run;
  readonly group: Group;
  readonly rows: readonly OwnerRow[];
  readonly layout: Layout;
  readonly row: number;
}

function cellsOf({ group, rows, layout, row }: Props) {
  return rows.flatMap(({ spans }, index) =>
    spans.map(({ from, to, value }, order) => ({
      key: `${index} ${from}`,
      from,
      x0: layout.x(from),
      x1: layout.x(to),
      y: (index + 0.5) * row,
      value,
      before: spans[order - 1]?.value,
      shade: group.members.indexOf(value.owner ?? "") % 2 === 1 ? "other" : "",
    })),
  );
}

export function Owners(props: Props) {
  const height = props.row * 0.86;
  return (
    <>
      {cellsOf(props).map(({ key, x0, x1, y, value, shade }) => (
        <rect
          key={key}
          class={value.reads ? `owner ${shade}` : value.idle ? "hatch" : "nothing"}
          x={x0 + 1}
          y={y - height / 2}
          width={Math.max(0, x1 - x0 - 2)}
          height={height}
        />
      ))}
    </>
  );
}

export function OwnerLabels(props: Props) {
  const { run, layout, row } = props;
  const size = Math.min(layout.em * 0.92, row * 0.7);
  return (
    <>
      {cellsOf(props).map(({ key, from, x0, x1, y, value, before, shade }) => {
        const text = firstFitting(labelsOf(value), x1 - x0 - size * (value.idle ? 2.2 : 0.6), size, true);
        const status = statusAt(
          run.clients.find(({ name }) => name === value.owner),
          from,
        );
        return (
          <g key={key}>
            {text !== null && value.idle && <Pill text={text} x={(x0 + x1) / 2} y={y} size={size} />}
            {text !== null && !value.idle && (
              <text
                class={`middle halo ${value.reads ? `strong on-owner ${shade}` : "soft"}`}
                x={(x0 + x1) / 2}
                y={y + size * 0.35}
                font-size={size}
              >
                {text}
              </text>
            )}
            {value.idle && status !== "runs" && before?.reads && (
              <StatusMark status={status} x={x0} y={y} size={size * 0.48} />
            )}
          </g>
        );
      })}
    </>
  );
}

function labelsOf({ owner, reads, idle, rebalancing }: Owner): string[] {
  if (reads) return [owner ?? "", (owner ?? "").replace(/.*(?=\.\d+$)/, "")];
  if (rebalancing) return ["rebalance"];
  return idle ? ["nobody reads", "nobody"] : ["no reader"];
}
