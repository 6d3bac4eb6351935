/** The ribbon: brokers are rows, and the ISR is an area over them. A replica that leaves cuts a notch into it. */

import { brokerRows, type ReplicaState, replicaStates } from "../run/replica-state.ts";
import type { Partition, Run } from "../run/run.ts";
import type { Span } from "../run/spans.ts";
import { firstFitting, type Layout, textWidth } from "./layout.ts";
import { type Column, ribbonShape } from "./ribbon-shape.ts";

interface Props {
  readonly run: Run;
  readonly partition: Partition;
  readonly layout: Layout;
  readonly top: number;
  readonly row: number;
}

export function Ribbon({ run, partition, layout, top, row }: Props) {
  const brokers = brokerRows(run, partition, layout.compared);
  const columns: Column[] = partition.history.map(({ from, to, value }) => ({
    x0: layout.x(from),
    x1: layout.x(to),
    inside: brokers.map((broker) => value.isr.includes(broker)),
  }));
  const shape = ribbonShape(columns, top, row);
  const rows = brokers.map((broker, index) => ({
    y: top + index * row,
    spans: replicaStates(run, partition, broker),
    broker,
  }));
  return (
    <g>
      <path class="isr" d={shape.area} />
      {rows.map(({ y, spans, broker }) => (
        <DownInIsr key={broker} spans={spans} layout={layout} y={y} row={row} />
      ))}
      <path class="isr-edge" d={shape.edge} stroke-width={layout.em / 4} />
      {rows.map(({ y, spans, broker }) => (
        <ReplicaLine key={broker} spans={spans} layout={layout} y={y + row / 2} row={row} />
      ))}
    </g>
  );
}

interface RowProps {
  readonly spans: readonly Span<ReplicaState>[];
  readonly layout: Layout;
  readonly y: number;
  readonly row: number;
}

/** Hatches the time in which a broker does not run and yet counts as in sync. */
function DownInIsr({ spans, layout, y, row }: RowProps) {
  const down = spans.filter(({ value }) => value.inSync && value.status !== "runs");
  return (
    <>
      {down.map(({ from, to }) => (
        <rect key={from} class="hatch" x={layout.x(from)} y={y} width={layout.x(to) - layout.x(from)} height={row} />
      ))}
    </>
  );
}

/** The line of a broker: thick while it leads, thin while it follows, none while it does not run. */
function ReplicaLine({ spans, layout, y, row }: RowProps) {
  const { em } = layout;
  return (
    <>
      {spans.map(({ from, to, value }, index) => {
        const [x0, x1] = [layout.x(from), layout.x(to)];
        const before = spans[index - 1]?.value;
        const goesDown = value.status !== "runs" && before?.status === "runs";
        const becomesLeader = value.leads && !(before?.leads && before.status === "runs");
        return (
          <g key={from}>
            {value.status === "runs" && value.hasReplica && (
              <path
                class={value.leads ? "leads" : "follows"}
                d={`M${x0} ${y}H${x1}`}
                stroke-width={value.leads ? em / 2 : em / 8}
              />
            )}
            {value.status === "runs" &&
              becomesLeader &&
              row > em * 3 &&
              firstFitting(["leader"], x1 - x0 - em, em, true) && (
                <text class="strong" x={x0 + em * 0.8} y={y - em * 0.55}>
                  leader
                </text>
              )}
            <Label
              value={value}
              alreadyLabelled={before?.hasReplica === true && !before.inSync}
              x0={x0}
              x1={x1}
              y={y}
              em={em}
              row={row}
            />
            {goesDown && <Cross x={x0} y={y} size={em * 0.58} />}
          </g>
        );
      })}
    </>
  );
}

interface LabelProps {
  readonly value: ReplicaState;
  /** True if the previous span was already labelled as out of the ISR. */
  readonly alreadyLabelled: boolean;
  readonly x0: number;
  readonly x1: number;
  readonly y: number;
  readonly em: number;
  readonly row: number;
}

function Label({ value, alreadyLabelled, x0, x1, y, em, row }: LabelProps) {
  const middle = (x0 + x1) / 2;
  if (value.status !== "runs" && value.inSync) {
    if (row < em * 2) return null;
    const labels = [
      `${value.status}, but still in the ISR`,
      `${value.status}, still in the ISR`,
      "still in the ISR",
      value.status,
    ];
    const text = firstFitting(labels, x1 - x0 - 3.4 * em, em, true);
    if (text === null) return null;
    const width = textWidth(text, em, true) + 1.6 * em;
    const from = middle - width / 2 + em * 0.3;
    return (
      <>
        <rect class="paper" x={from} y={y - em * 0.9} width={width} height={em * 1.8} rx={em * 0.9} />
        <text class="strong bad middle" x={from + width / 2} y={y + em * 0.35}>
          {text}
        </text>
      </>
    );
  }
  if (value.inSync || !value.hasReplica || row < em * 2) return null;
  const runs = value.status === "runs";
  const catchingUp = value.neverInSync && runs;
  const labels = value.eligible ? ["out, may lead", "out"] : catchingUp ? ["catching up", "out"] : ["out"];
  if (runs && (alreadyLabelled || row < em * 3)) return null;
  const sizes = runs ? [Math.min(em * 1.3, row * 0.3)] : [Math.min(em * 1.7, row * 0.5), em * 1.1];
  // Leave space for a cross: at the start if the broker is dead, possibly at the end if it is running.
  const space = x1 - x0 - em * 0.9;
  const size = sizes.find((size) => firstFitting(labels.slice(-1), space, size, true) !== null);
  const text = size === undefined ? null : firstFitting(labels, space, size, true);
  if (size === undefined || text === null) return null;
  return (
    <text
      class="strong bad middle"
      x={middle + em * (runs ? -0.25 : 0.25)}
      y={runs ? y - size * 0.4 : y + size * 0.35}
      font-size={size}
    >
      {text}
    </text>
  );
}

export function Cross({ x, y, size }: { x: number; y: number; size: number }) {
  const d = `M${x - size} ${y - size}L${x + size} ${y + size}M${x + size} ${y - size}L${x - size} ${y + size}`;
  return <path class="cross" d={d} stroke-width={size * 0.55} />;
}
