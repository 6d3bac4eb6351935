/** The ribbon: brokers are rows, and the ISR is an area over them. A replica that leaves cuts a notch into it. */

import type { Partition, Run } from "../run/run.ts";
import { brokerRows, type ReplicaState, replicaStates } from "../run/run.ts";
import type { Span } from "../run/spans.ts";
import { firstFitting, type Layout } from "./layout.ts";
import { LeaderLabel, leaderWidth, Pill, StatusMark } from "./marks.tsx";
import { ribbonShape, widenNotches } from "./ribbon-shape.ts";

export interface RibbonProps {
  readonly run: Run;
  readonly partition: Partition;
  readonly layout: Layout;
  readonly top: number;
  readonly row: number;
}

function rowsOf({ run, partition, top, row }: RibbonProps) {
  return brokerRows(partition).map((broker, index) => ({
    broker,
    y: top + (index + 0.5) * row,
    spans: replicaStates(run, partition, broker),
  }));
}

/** A broker's line is thick while it leads, thin while it follows, and absent while it does not run. */
export function Ribbon(props: RibbonProps) {
  const { partition, layout, top, row } = props;
  const { em, x } = layout;
  const rows = rowsOf(props);
  const columns = partition.history.map(({ from, to, value }) => ({
    x0: x(from),
    x1: x(to),
    inside: rows.map(({ broker }) => value.isr.includes(broker)),
  }));
  const shape = ribbonShape(widenNotches(columns, Math.round(em * 0.45)), top, row);
  const spans = rows.flatMap(({ broker, y, spans }) =>
    spans.map((span) => ({ ...span, y, key: `${broker} ${span.from}` })),
  );
  return (
    <g>
      <path class="isr" d={shape.area} />
      {spans
        .filter(({ value }) => value.inSync && value.status !== "runs")
        .map(({ key, from, to, y }) => (
          <rect key={key} class="hatch" x={x(from)} y={y - row / 2} width={x(to) - x(from)} height={row} />
        ))}
      <path class="isr-edge" d={shape.edge} stroke-width={em / 6} />
      {spans
        .filter(({ value }) => value.status === "runs" && value.role !== "no replica")
        .map(({ key, from, to, y, value }) => (
          <path
            key={key}
            class={value.role === "leader" ? "leads" : "follows"}
            d={`M${x(from)} ${y}H${x(to)}`}
            stroke-width={value.role === "leader" ? leaderWidth(em, row) : em / 10}
          />
        ))}
    </g>
  );
}

export function RibbonLabels(props: RibbonProps) {
  return (
    <>
      {rowsOf(props).flatMap(({ broker, y, spans }) =>
        spans.map((span, index) => (
          <SpanLabel key={`${broker} ${span.from}`} span={span} before={spans[index - 1]?.value} y={y} {...props} />
        )),
      )}
    </>
  );
}

interface SpanLabelProps {
  readonly span: Span<ReplicaState>;
  readonly before: ReplicaState | undefined;
  readonly layout: Layout;
  readonly y: number;
  readonly row: number;
}

function SpanLabel({ span: { from, to, value }, before, layout, y, row }: SpanLabelProps) {
  const { em } = layout;
  const [x0, x1] = [layout.x(from), layout.x(to)];
  const runs = value.status === "runs";
  if (runs && value.role === "leader") {
    return before?.role === "leader" && before.status === "runs" ? null : (
      <LeaderLabel x0={x0} x1={x1} y={y} em={em} row={row} />
    );
  }
  const size = Math.min(em, row * 0.72);
  const text = firstFitting(labelsOf(value, before), x1 - x0 - size * 2.2, size, true);
  return (
    <>
      {text !== null && <Pill text={text} x={(x0 + x1) / 2} y={y} size={size} />}
      {!runs && before?.status === "runs" && <StatusMark status={value.status} x={x0} y={y} size={size * 0.48} />}
    </>
  );
}

function labelsOf({ status, role, inSync }: ReplicaState, before?: ReplicaState): string[] {
  if (role === "no replica") return [];
  if (inSync) {
    return status === "runs" ? [] : [`${status}, but still in the ISR`, `${status}, still in the ISR`, status];
  }
  if (status === "runs" && before !== undefined && before.role !== "no replica" && !before.inSync) return [];
  return role === "catching up" && status !== "runs" ? ["out"] : [role, "out"];
}
