/** Panels that show the contents of the logs at the playhead. */

import { type Layout, rowHeight } from "../picture/layout.ts";
import { LogStrips, stripsOf } from "../picture/strip.tsx";
import { readerPositions, readersOf, TransactionLog } from "../picture/transactions.tsx";
import { formatCount } from "../run/format.ts";
import type { Partition, Run } from "../run/run.ts";
import { brokerRows } from "../run/run.ts";
import { followedMessage, time } from "../view/state.ts";
import { BrokerName, BrokerState } from "./isr.tsx";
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
  const row = Math.round(em * (partition.brokers.length > 2 && !layout.narrow ? 2.3 : 2.7));
  const top = Math.round(em * 1.3);
  return {
    key: "logs",
    offsetAxis: true,
    height: top + row * partition.brokers.length + em * 0.3,
    drawing: <Name layout={layout} y={top - em * 0.7} text="offset" tone="soft" />,
    states: <Logs run={run} partition={partition} layout={layout} top={top} row={row} />,
  };
}

function Logs({ run, partition, layout, top, row }: Props) {
  const index = followedMessage.value;
  const mark = index !== null && run.messages.partition[index] === partition.index ? run.messages.offset[index] : null;
  return (
    <>
      <LogStrips strips={stripsOf(run, partition, time.value)} layout={layout} top={top} row={row} mark={mark} />
      {brokerRows(partition).map((broker, index) => {
        const props = { run, partition, broker, layout, y: top + (index + (layout.narrow ? 0.4 : 0.25)) * row };
        return (
          <g key={broker}>
            <BrokerName {...props} />
            <BrokerState {...props} />
          </g>
        );
      })}
    </>
  );
}

export function transactionsPanel(run: Run, partition: Partition, layout: Layout): Panel {
  const { em } = layout;
  const readers = readersOf(run, partition);
  const row = rowHeight(layout, readers.length + 1, 6.6);
  const top = Math.round(em * 1.3);
  return {
    key: "transactions",
    offsetAxis: true,
    height: top + row * (readers.length + 1) + em * 0.4,
    drawing: (
      <>
        <Name layout={layout} y={top - em * 0.7} text="offset" tone="soft" />
        <Name layout={layout} y={top + row / 2} text={partition.name} short="log" />
        {readers.map(({ name }, index) => (
          <Name key={name} layout={layout} y={top + (index + 1.5) * row} text={name} who={name} />
        ))}
      </>
    ),
    states: <Transactions run={run} partition={partition} layout={layout} top={top} row={row} />,
  };
}

function Transactions({ run, partition, layout, top, row }: Props) {
  const readers = readerPositions(run, partition, time.value);
  return (
    <>
      <TransactionLog {...{ readers, run, partition, layout, top, row }} at={time.value} />
      {readers.map(({ name, next }, index) => {
        const state = `at ${formatCount(next)}`;
        const isolation = run.film.clients.find(({ processes }) => processes.includes(name))?.isolation ?? "";
        const details = { detail: isolation, shortDetail: isolation.replace("read_", "") };
        return (
          <State key={name} layout={layout} y={top + (index + 1.5) * row} state={state} bad={false} {...details} />
        );
      })}
    </>
  );
}
