/** Panel that shows a partition's ISR over time. */

import { firstFitting, type Layout } from "../picture/layout.ts";
import { Ribbon } from "../picture/ribbon.tsx";
import { formatCount } from "../run/format.ts";
import { logEnd } from "../run/logs.ts";
import { brokerRows, replicaLabel, replicaStates } from "../run/replica-state.ts";
import { brokerName, localName, type Partition, type Run } from "../run/run.ts";
import { spanAt } from "../run/spans.ts";
import { time } from "../view/state.ts";
import { Name, type Panel, State } from "./panel.tsx";

/** Returns the geometry of the ribbon's rows, shared with the overlay for a followed message. */
export function rowGeometry(partition: Partition, layout: Layout): { head: number; row: number } {
  return { head: Math.round(layout.em), row: Math.round((partition.brokers.length > 3 ? 3.4 : 4.2) * layout.em) };
}

export function isrPanel(run: Run, partition: Partition, layout: Layout): Panel {
  const { em } = layout;
  const { head, row } = rowGeometry(partition, layout);
  const brokers = brokerRows(run, partition, layout.compared);
  const bottom = head + row * brokers.length;
  const middle = (index: number) => head + (index + 0.5) * row;
  return {
    key: "isr",
    height: bottom + em * 1.9,
    drawing: (
      <>
        <Brokers run={run} partition={partition} brokers={brokers} layout={layout} head={head} row={row} size={1.15} />
        <Ribbon run={run} partition={partition} layout={layout} top={head} row={row} />
        <Captions partition={partition} layout={layout} y={bottom + em * 1.6} />
      </>
    ),
    states: (
      <>
        {brokers.map((broker, index) => (
          <BrokerState key={broker} run={run} partition={partition} broker={broker} layout={layout} y={middle(index)} />
        ))}
      </>
    ),
  };
}

/** Compact ISR panel, shown beneath another panel. */
export function smallIsrPanel(run: Run, partition: Partition, layout: Layout): Panel {
  const row = Math.round(2.3 * layout.em);
  const head = Math.round(1.6 * layout.em);
  const brokers = brokerRows(run, partition, layout.compared);
  return {
    key: "isr",
    height: head + row * brokers.length,
    drawing: (
      <>
        <Brokers run={run} partition={partition} brokers={brokers} layout={layout} head={head} row={row} size={0.95} />
        <Ribbon run={run} partition={partition} layout={layout} top={head} row={row} />
      </>
    ),
  };
}

interface BrokersProps {
  readonly run: Run;
  readonly partition: Partition;
  readonly brokers: readonly number[];
  readonly layout: Layout;
  readonly head: number;
  readonly row: number;
  readonly size: number;
}

function Brokers({ run, partition, brokers, layout, head, row, size }: BrokersProps) {
  return (
    <>
      {brokers.map((broker, index) => {
        const y = head + (index + 0.5) * row + layout.em * 0.4;
        const name = brokerName(run, partition, broker);
        return (
          <Name
            key={broker}
            layout={layout}
            y={y}
            text={localName(partition, name)}
            short={String(broker)}
            size={size}
            who={name}
          />
        );
      })}
    </>
  );
}

/** Lists the ISR's members beneath each time interval. */
function Captions({ partition, layout, y }: { partition: Partition; layout: Layout; y: number }) {
  const end = partition.history[partition.history.length - 1].to;
  const changes = partition.history.map(({ from }) => from);
  const knots = [...new Set([...layout.axis.knots, ...changes, end])]
    .filter((at) => at >= 0 && at <= end)
    .sort((a, b) => a - b);
  const size = layout.em * (layout.narrow ? 1 : 1.26);
  return (
    <>
      {knots.slice(1).map((to, index) => {
        const [x0, x1] = [layout.x(knots[index]), layout.x(to)];
        const isr = [...spanAt(partition.history, (knots[index] + to) / 2).value.isr].sort((a, b) => a - b);
        const ids = isr.length === 0 ? "empty" : isr.join(" ");
        const text = firstFitting([`ISR ${ids}`, ids], x1 - x0 - 4, size, true);
        return text === null ? null : (
          <text key={to} class="strong edge middle" x={(x0 + x1) / 2} y={y} font-size={size}>
            {text}
          </text>
        );
      })}
    </>
  );
}

interface BrokerStateProps {
  readonly run: Run;
  readonly partition: Partition;
  readonly broker: number;
  readonly layout: Layout;
  readonly y: number;
}

export function BrokerState({ run, partition, broker, layout, y }: BrokerStateProps) {
  const replicaState = spanAt(replicaStates(run, partition, broker), time.value).value;
  const log = run.logs.find((log) => log.broker === broker && log.partition === partition.index);
  const bad = replicaState.hasReplica && (replicaState.status !== "runs" || !replicaState.inSync);
  const detail = `log ends at ${formatCount(logEnd(log, time.value))}`;
  return <State layout={layout} y={y - layout.em * 0.2} state={replicaLabel(replicaState)} bad={bad} detail={detail} />;
}
