/** Panels that show the contents of the logs at the playhead. */

import type { Layout } from "../picture/layout.ts";
import { LogStrips, stripsOf } from "../picture/strip.tsx";
import { readersOf, TransactionLog } from "../picture/transactions.tsx";
import { formatCount } from "../run/format.ts";
import { positionAt } from "../run/reads.ts";
import { brokerName, localName, type Partition, type Run } from "../run/run.ts";
import { followedMessage, time } from "../view/state.ts";
import { BrokerState } from "./isr.tsx";
import { Name, type Panel, State } from "./panel.tsx";

interface Props {
  readonly run: Run;
  readonly partition: Partition;
  readonly layout: Layout;
  readonly top: number;
  readonly row: number;
}

export function logsPanel(run: Run, partition: Partition, layout: Layout): Panel {
  const { em } = layout;
  const row = Math.round(em * 4.4);
  const top = Math.round(em * 2.2);
  return {
    key: "logs",
    offsetAxis: true,
    height: top + row * partition.brokers.length,
    drawing: (
      <>
        <Offsets layout={layout} y={top - em * 0.5} />
        {partition.brokers.map((broker, index) => {
          const y = top + index * row + em * 1.8;
          const name = brokerName(run, partition, broker);
          return (
            <Name
              key={broker}
              layout={layout}
              y={y}
              text={localName(partition, name)}
              short={String(broker)}
              who={name}
            />
          );
        })}
      </>
    ),
    states: <Logs run={run} partition={partition} layout={layout} top={top} row={row} />,
  };
}

function Offsets({ layout, y }: { layout: Layout; y: number }) {
  return layout.narrow ? null : (
    <text class="soft" x={0} y={y}>
      offset
    </text>
  );
}

function Logs({ run, partition, layout, top, row }: Props) {
  const { messages } = run;
  const followed = followedMessage.value !== null && messages.partition[followedMessage.value] === partition.index;
  const mark = followed && followedMessage.value !== null ? messages.offset[followedMessage.value] : null;
  return (
    <>
      <LogStrips strips={stripsOf(run, partition, time.value)} layout={layout} top={top} row={row} mark={mark} />
      {partition.brokers.map((broker, index) => {
        const y = top + index * row + layout.em * 1.4;
        return <BrokerState key={broker} run={run} partition={partition} broker={broker} layout={layout} y={y} />;
      })}
    </>
  );
}

export function transactionsPanel(run: Run, partition: Partition, layout: Layout): Panel {
  const { em } = layout;
  const row = Math.round(em * 3.4);
  const top = Math.round(em * 2.2);
  const readers = readersOf(run, partition);
  return {
    key: "transactions",
    offsetAxis: true,
    height: top + row * (readers.length + 1),
    drawing: (
      <>
        <Offsets layout={layout} y={top - em * 0.5} />
        <Name layout={layout} y={top + em * 1.7} text={partition.name} short="" />
        {readers.map(({ name }, index) => {
          const y = top + (index + 1.5) * row + (layout.narrow ? -em : em * 0.4);
          return <Name key={name} layout={layout} y={y} text={name} />;
        })}
      </>
    ),
    states: <Transactions run={run} partition={partition} layout={layout} top={top} row={row} />,
  };
}

function Transactions({ run, partition, layout, top, row }: Props) {
  return (
    <>
      <TransactionLog run={run} partition={partition} layout={layout} at={time.value} top={top} row={row} />
      {readersOf(run, partition).map(({ name }, index) => {
        const next = formatCount(positionAt(run, name, partition.index, time.value));
        const y = top + (index + 1.5) * row - layout.em * 0.1;
        return <State key={name} layout={layout} y={y} state={next} bad={false} detail="is next to read" />;
      })}
    </>
  );
}
