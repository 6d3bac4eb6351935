/** Panels that plot a count over time: unacknowledged messages, consumer lag, records of open transactions. */

import type { JSX } from "preact";
import { CurvePlot } from "../picture/curve.tsx";
import { firstFitting, type Layout } from "../picture/layout.ts";
import { formatCount } from "../run/format.ts";
import { type Curve, countAt, countLost, pendingCurve, pendingOutcomes } from "../run/messages.ts";
import type { Client, Group, Partition, Run } from "../run/run.ts";
import { type Micros, upperBound } from "../run/spans.ts";
import { lagOf } from "../run/subject.ts";
import { openCurve } from "../run/transactions.ts";
import { time } from "../view/state.ts";
import { Name, type Panel, State } from "./panel.tsx";

/** Counts up to this are normal in-flight traffic and are not highlighted. */
const NORMAL_BACKLOG = 15;

interface CurveOptions {
  readonly key: string;
  readonly name: string;
  /** Short label for the counted quantity. */
  readonly counts: string;
  /** Computes the curve for this run or for the one it is compared with. */
  curveOf(run: Run): Curve;
  /** Describes the outcome of the items that were pending at the given time. */
  describeOutcome(at: Micros): string;
  State(props: { y: number }): JSX.Element;
}

function curvePanel(
  run: Run,
  layout: Layout,
  { key, name, counts, curveOf, describeOutcome, State }: CurveOptions,
): Panel {
  const max = layout.compared === null ? 0 : curveOf(layout.compared).max;
  const { em } = layout;
  const height = Math.round(em * 4.4);
  const head = Math.round(em * (layout.narrow ? 2.2 : 1.6));
  return {
    key,
    height: head + height,
    drawing: (
      <>
        {layout.narrow ? (
          <text class="strong" x={layout.x0} y={em * 1.4}>
            {name} <tspan class="soft plain">{counts}</tspan>
          </text>
        ) : (
          <>
            <Name layout={layout} y={head + height - em * 1.2} text={name} who={name} />
            <text class="soft" x={0} y={head + height + em * 0.17}>
              {firstFitting([counts], layout.x0 - em * 0.4, em) ?? counts.split(" ")[0]}
            </text>
          </>
        )}
        <CurvePlot
          curve={curveOf(run)}
          max={max}
          end={run.end}
          describeOutcome={describeOutcome}
          layout={layout}
          top={head}
          height={height}
        />
      </>
    ),
    states: <State y={head + height - em * 1.2} />,
  };
}

/** Returns panels for the two producers of the partition's topic with the longest queues. */
export function pendingPanels(run: Run, partition: Partition, layout: Layout): Panel[] {
  return run.clients
    .filter(({ topics }) => topics.includes(partition.topic))
    .map((client) => ({ client, curve: pendingCurve(run.messages, client.name) }))
    .filter(({ curve }) => curve.max > 0)
    .sort((a, b) => b.curve.max - a.curve.max)
    .slice(0, 2)
    .map(({ client, curve }) => pendingPanel(run, client, curve, layout));
}

function pendingPanel(run: Run, client: Client, curve: Curve, layout: Layout): Panel {
  const { messages } = run;
  const producer = messages.producers.indexOf(client.name);
  const sent = messages.sent.filter((_, i) => messages.producer[i] === producer);
  return curvePanel(run, layout, {
    key: `waits ${client.name}`,
    name: client.name,
    counts: "waits for acks",
    curveOf: ({ messages }) => pendingCurve(messages, client.name),
    describeOutcome: (at) => describeResponses(run, client.name, at),
    State: ({ y }) => {
      const lost = countLost(messages, time.value, (i) => messages.producer[i] === producer);
      const waiting = countAt(curve, time.value);
      const state =
        waiting > NORMAL_BACKLOG
          ? `${formatCount(waiting)} wait`
          : lost > 0
            ? `${formatCount(lost)} lost`
            : "none lost";
      const detail = `of ${formatCount(upperBound(sent, time.value, (at) => at))}`;
      return <State layout={layout} y={y} state={state} bad={waiting > NORMAL_BACKLOG || lost > 0} detail={detail} />;
    },
  });
}

function describeResponses(run: Run, client: string, at: Micros): string {
  const { acked, failed } = pendingOutcomes(run.messages, client, at);
  if (failed === 0) return "all acknowledged";
  return acked === 0 ? "all failed" : `${formatCount(acked)} acknowledged, ${formatCount(failed)} failed`;
}

export function unreadPanel(run: Run, group: Group, layout: Layout): Panel {
  const curve = lagOf(run, group.name);
  return curvePanel(run, layout, {
    key: "unread",
    name: "unread",
    counts: "messages",
    curveOf: (run) => lagOf(run, group.name),
    describeOutcome: () => "all read",
    State: ({ y }) => {
      const waiting = countAt(curve, time.value);
      return (
        <State
          layout={layout}
          y={y}
          state={formatCount(waiting)}
          bad={waiting > NORMAL_BACKLOG}
          detail="not read yet"
        />
      );
    },
  });
}

export function undecidedPanel(run: Run, partition: Partition, layout: Layout): Panel {
  const curve = openCurve(run, partition.index);
  return curvePanel(run, layout, {
    key: "undecided",
    name: "undecided",
    counts: "records",
    curveOf: (run) => (run.partitions[partition.index] === undefined ? curve : openCurve(run, partition.index)),
    describeOutcome: () => "decided",
    State: ({ y }) => {
      const open = countAt(curve, time.value);
      return <State layout={layout} y={y} state={formatCount(open)} bad={open > 0} detail="undecided" />;
    },
  });
}
