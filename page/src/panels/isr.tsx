/** Panel that shows a partition's ISR over time. */

import { useMemo } from "preact/hooks";
import { Follow } from "../picture/follow.tsx";
import { firstFitting, type Layout, rowHeight } from "../picture/layout.ts";
import { Ribbon, RibbonLabels } from "../picture/ribbon.tsx";
import { formatCount, formatIsr } from "../run/format.ts";
import { exists } from "../run/lifetime.ts";
import { logEnd } from "../run/logs.ts";
import { brokerName, brokerRows, localName, type Partition, type Run, replicaStates } from "../run/run.ts";
import { spanAt } from "../run/spans.ts";
import { time } from "../view/state.ts";
import { Name, type Panel, State } from "./panel.tsx";

/** A small panel has lower rows and no captions. */
export function isrPanel(run: Run, partition: Partition, layout: Layout, size: "large" | "small"): Panel {
  const { em } = layout;
  const brokers = brokerRows(partition);
  const row = rowHeight(layout, brokers.length, size === "large" ? 5.1 : 3);
  const top = 2;
  const bottom = top + row * brokers.length;
  const middle = (index: number) => top + (index + 0.5) * row;
  const ribbon = { run, partition, layout, top, row };
  return {
    key: "isr",
    height: bottom + em * (size === "large" ? 1.5 : 0.3),
    drawing: (
      <>
        {brokers.map((broker, index) => (
          <BrokerName key={broker} run={run} partition={partition} broker={broker} layout={layout} y={middle(index)} />
        ))}
        <Ribbon {...ribbon} />
      </>
    ),
    labels: (
      <>
        <RibbonLabels {...ribbon} />
        {size === "large" && <Captions partition={partition} layout={layout} y={bottom + em * 1.1} />}
      </>
    ),
    states: (
      <>
        <Follow {...ribbon} />
        {brokers.map((broker, index) => (
          <BrokerState key={broker} run={run} partition={partition} broker={broker} layout={layout} y={middle(index)} />
        ))}
      </>
    ),
  };
}

/** Lists the ISR's members beneath each time interval. */
function Captions({ partition, layout, y }: { partition: Partition; layout: Layout; y: number }) {
  const size = layout.em * 0.92;
  return (
    <>
      {partition.history.map(({ from, to, value }) => {
        const [x0, x1] = [layout.x(from), layout.x(to)];
        const ids = formatIsr(value.isr);
        const texts = exists(value) ? [`ISR ${ids} · epoch ${value.epoch}`, `ISR ${ids}`, ids] : ["does not exist"];
        const text = firstFitting(texts, x1 - x0 - size, size, true);
        return text === null ? null : (
          <text key={from} class="strong edge middle halo" x={(x0 + x1) / 2} y={y} font-size={size}>
            {text}
          </text>
        );
      })}
    </>
  );
}

interface BrokerProps {
  readonly run: Run;
  readonly partition: Partition;
  readonly broker: number;
  readonly layout: Layout;
  readonly y: number;
}

export function BrokerName({ run, partition, broker, layout, y }: BrokerProps) {
  const name = brokerName(run, partition, broker);
  return <Name layout={layout} y={y} text={localName(partition, name)} short={String(broker)} who={name} />;
}

export function BrokerState({ run, partition, broker, layout, y }: BrokerProps) {
  const [states, log] = useMemo(() => {
    const log = run.logs.find((log) => log.broker === broker && log.partition === partition.index);
    return [replicaStates(run, partition, broker), log] as const;
  }, [run, partition, broker]);
  const { status, role, inSync } = spanAt(states, time.value).value;
  const hasReplica = role !== "no replica";
  const label = hasReplica && status !== "runs" ? status : role;
  const bad = hasReplica && (status !== "runs" || !inSync);
  const end = formatCount(logEnd(log, time.value));
  const details = hasReplica ? { detail: `log ends at ${end}`, shortDetail: `log ${end}` } : {};
  return <State layout={layout} y={y} state={label} bad={bad} {...details} />;
}
