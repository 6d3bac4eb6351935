/** Panels that plot a count over time: unacknowledged messages, lag, undecided records, under-replicated partitions. */

import type { JSX } from "preact";
import { CurveLabels, CurvePlot } from "../picture/curve.tsx";
import { firstFitting, type Layout } from "../picture/layout.ts";
import { Pill } from "../picture/marks.tsx";
import { underReplicatedCurve } from "../picture/under-replicated.ts";
import { formatCount } from "../run/format.ts";
import { type Curve, countAt, NEVER, pendingOutcomes } from "../run/messages.ts";
import type { Group, Partition, Run } from "../run/run.ts";
import { type Micros, upperBound } from "../run/spans.ts";
import { exitsOf, lagOf, pendingOf, storyOf } from "../run/subject.ts";
import { openCurve } from "../run/transactions.ts";
import { time } from "../view/state.ts";
import { Name, type Panel, State } from "./panel.tsx";

/** Counts up to this are normal in-flight traffic and are not highlighted. */
const NORMAL_BACKLOG = 15;
/** With more partitions than this, the ribbon of one no longer stands for the cluster. */
const FEW_PARTITIONS = 8;

interface CurveOptions {
  readonly key: string;
  readonly name: string;
  readonly short?: string;
  readonly suffix?: string;
  readonly who?: string;
  /** Counts below this are not worth a label or much height. */
  readonly minPeak?: number;
  /** Computes the curve for this run or for the one it is compared with. */
  curveOf(run: Run): Curve;
  /** Describes the outcome of the items that were pending at the given time. */
  describeOutcome?(at: Micros): string;
  State(props: { y: number }): JSX.Element;
}

function curveHeight({ em, narrow, compared }: Layout): number {
  return Math.round(em * (narrow ? 2.6 : compared === null ? 2 : 1.6));
}

function curvePanel(run: Run, layout: Layout, options: CurveOptions): Panel {
  const {
    key,
    name,
    short,
    suffix,
    who,
    minPeak = NORMAL_BACKLOG,
    curveOf,
    describeOutcome = () => null,
    State,
  } = options;
  const curve = curveOf(run);
  const max = Math.max(2.5 * minPeak, curve.max, layout.compared === null ? 0 : curveOf(layout.compared).max);
  const height = curveHeight(layout);
  const plot = { curve, max, minPeak, end: run.end, describeOutcome, layout, height };
  const y = height - layout.em * (layout.narrow ? 1.1 : 0.65);
  return {
    key,
    height: height + layout.em * 0.35,
    drawing: (
      <>
        <Name layout={layout} y={y} text={name} short={short} suffix={suffix} who={who} />
        <CurvePlot {...plot} />
      </>
    ),
    labels: <CurveLabels {...plot} />,
    states: <State y={y} />,
  };
}

/** Returns panels for the producers of the partition's topic with the longest queues. */
export function pendingPanels(run: Run, partition: Partition, layout: Layout, limit: number): Panel[] {
  return run.clients
    .filter(({ topics, name }) => topics.includes(partition.topic) && pendingOf(run, name).max > 0)
    .sort((a, b) => pendingOf(run, b.name).max - pendingOf(run, a.name).max)
    .slice(0, limit)
    .map(({ name }) => pendingPanel(run, name, layout));
}

function pendingPanel(run: Run, client: string, layout: Layout): Panel {
  const { messages } = run;
  const producer = messages.producers.indexOf(client);
  const timesOf = (column: Float64Array, only = (_: number) => true) =>
    column.filter((at, i) => at !== NEVER && messages.producer[i] === producer && only(i)).sort();
  const [sent, acks, losses] = [timesOf(messages.sent), timesOf(messages.acked), timesOf(messages.lostAt)];
  const failures = timesOf(messages.answered, (i) => messages.acked[i] === NEVER && messages.fate[i] !== "indefinite");
  const doubts = timesOf(messages.answered, (i) => messages.fate[i] === "indefinite");
  const panel = curvePanel(run, layout, {
    key: `waits ${client}`,
    name: client,
    suffix: "waits",
    who: client,
    curveOf: (run) => pendingOf(run, client),
    describeOutcome: (at) => describeResponses(run, client, at),
    State: ({ y }) => {
      const [total, lost, failed, inDoubt] = [sent, losses, failures, doubts].map((times) =>
        upperBound(times, time.value, (at) => at),
      );
      const waiting = countAt(pendingOf(run, client), time.value);
      const problems = [
        ...(lost > 0 ? [`${formatCount(lost)} lost`] : []),
        ...(waiting > NORMAL_BACKLOG ? [`${formatCount(waiting)} wait`] : []),
        ...(failed > 0 ? [`${formatCount(failed)} failed`] : []),
        ...(inDoubt > 0 ? [`${formatCount(inDoubt)} in doubt`] : []),
      ];
      // In a failed run, "none lost" would read as the verdict.
      const calm =
        run.verdict === "pass" ? "none lost" : `${formatCount(upperBound(acks, time.value, (at) => at))} acked`;
      const detail = problems[1] ?? `of ${formatCount(total)}`;
      return <State layout={layout} y={y} state={problems[0] ?? calm} bad={problems.length > 0} detail={detail} />;
    },
  });
  return {
    ...panel,
    labels: (
      <>
        <Failures times={doubts} word="in doubt" layout={layout} />
        <Failures times={failures} word="failed" layout={layout} />
        {panel.labels}
      </>
    ),
  };
}

/** Marks the periods in which messages failed: these leave the queue too, but are not acknowledged. */
function Failures({ times, word, layout }: { times: Float64Array; word: string; layout: Layout }) {
  const { em } = layout;
  const bottom = curveHeight(layout);
  const periods: { x0: number; x1: number; count: number }[] = [];
  for (const at of times) {
    const [x, last] = [layout.x(at), periods.at(-1)];
    if (last === undefined || x - last.x1 > em * 3) periods.push({ x0: x, x1: x, count: 1 });
    else [last.x1, last.count] = [x, last.count + 1];
  }
  return (
    <>
      {periods.map(({ x0, x1, count }) => {
        const text = firstFitting([`${formatCount(count)} ${word}`], x1 - x0 - em * 5, em * 0.88, true);
        return (
          <g key={x0}>
            <rect class="bad" x={x0 - 1} y={bottom - em * 0.1} width={x1 - x0 + 3} height={em * 0.35} />
            {text !== null && <Pill text={text} x={(x0 + x1) / 2} y={bottom - em * 0.6} size={em * 0.88} />}
          </g>
        );
      })}
    </>
  );
}

export function describeResponses(run: Run, client: string, at: Micros): string {
  const outcomes = pendingOutcomes(run.messages, client, exitsOf(run, client), at);
  const counts = [...outcomes].sort(([a], [b]) => (a < b ? -1 : 1));
  return counts.map(([outcome, count]) => `${counts.length === 1 ? "all" : formatCount(count)} ${outcome}`).join(", ");
}

/** Returns a component that shows a curve's count at the playhead. Counts above `normal` are highlighted. */
function countState(layout: Layout, curve: Curve, normal: number, detail: string, shortDetail = "") {
  return ({ y }: { y: number }) => {
    const count = countAt(curve, time.value);
    return (
      <State
        layout={layout}
        y={y}
        state={formatCount(count)}
        bad={count > normal}
        detail={detail}
        shortDetail={shortDetail}
      />
    );
  };
}

/** Returns no panel if the film does not say what the group has read, as with programs and commands. */
export function unreadPanels(run: Run, group: Group, layout: Layout): Panel[] {
  if (!storyOf(run, { kind: "group", group: group.name })?.lag) return [];
  const panel = curvePanel(run, layout, {
    key: "unread",
    name: "unread",
    short: "lag",
    curveOf: (run) => lagOf(run, group.name),
    State: countState(layout, lagOf(run, group.name), NORMAL_BACKLOG, "not read yet", "unread"),
  });
  return [panel];
}

export function undecidedPanel(run: Run, partition: Partition, layout: Layout): Panel {
  const curve = openCurve(run, partition.index);
  return curvePanel(run, layout, {
    key: "undecided",
    name: "undecided",
    short: "open",
    curveOf: (run) => (run.partitions[partition.index] === undefined ? curve : openCurve(run, partition.index)),
    describeOutcome: () => "decided",
    State: countState(layout, curve, 0, "undecided"),
  });
}

export function underReplicatedPanels(run: Run, layout: Layout): Panel[] {
  const curve = underReplicatedCurve(run);
  if (run.partitions.length <= FEW_PARTITIONS || curve.max === 0) return [];
  const total = `of ${formatCount(run.partitions.length)}`;
  return [
    curvePanel(run, layout, {
      key: "under-replicated",
      name: "under-replicated",
      short: "URP",
      minPeak: 1,
      curveOf: underReplicatedCurve,
      State: countState(layout, curve, 0, `${total} partitions`, total),
    }),
  ];
}
