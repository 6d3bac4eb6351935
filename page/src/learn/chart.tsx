/** The chart of a metric, with numbered marks for what happened to the cluster meanwhile. */

import { label } from "../labels.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { type ChartEvent, eventsOf } from "./chart-events.ts";
import { type Series, seriesOf } from "./metrics.ts";
import { sentencesOf } from "./sentences.ts";

/** The last value is drawn this much longer, or a change just before the stop would not be seen. */
const TAIL = 1.08;
/** Events within this share of the chart's width have one mark, so that marks do not overlap on a phone. */
const MARK_WIDTH = 0.08;
/** The axis names every value up to this one. */
const MAX_TICKS = 4;
/** Each series is drawn this many percent above the one before, so that equal values do not hide each other. */
const SERIES_SHIFT = 3;

interface Mark {
  readonly at: Micros;
  readonly events: ChartEvent[];
}

interface ChartProps {
  readonly run: Run;
  readonly metric: string;
  readonly until: Micros;
  /** The times at which the commands above the chart ran. */
  readonly commands: readonly Micros[];
}

export function Chart({ run, metric, until, commands }: ChartProps) {
  const series = seriesOf(run, metric, until);
  const marks = marksOf(run, until);
  const highest = Math.max(1, ...series.flatMap(({ points }) => points.map(({ value }) => value ?? 0)));
  const ticks = highest > MAX_TICKS ? [highest, 0] : Array.from({ length: highest + 1 }, (_, tick) => highest - tick);
  const x = (at: Micros) => (100 * at) / (TAIL * Math.max(1, until));
  const y = (value: number) => 100 - (100 * value) / highest;
  const words = series.map(
    (one) => `${one.label} ${one.points.map(({ value }) => value ?? label("watch.no_value")).join(", ")}`,
  );

  return (
    <figure class="metric">
      <Caption metric={metric} series={series} />
      <div class="y-axis" aria-hidden="true">
        {ticks.map((tick) => (
          <span key={tick}>{tick}</span>
        ))}
      </div>
      <div class="plot">
        {marks.map(({ at }, index) => (
          <div key={at} class="event-line" style={{ left: `${x(at)}%` }} aria-hidden="true">
            <b>{index + 1}</b>
          </div>
        ))}
        <svg
          viewBox="0 0 100 100"
          preserveAspectRatio="none"
          role="img"
          aria-label={label("watch.values", { values: words.join("; ") })}
        >
          {series.map((one, index) => (
            <path key={one.label} data-series={index} d={pathOf(one, x, (value) => y(value) - index * SERIES_SHIFT)} />
          ))}
        </svg>
        {commands.map((at, index) => (
          <b key={index} class="command-mark" style={{ left: `${x(at)}%` }} aria-hidden="true">
            $
          </b>
        ))}
      </div>
      <div class="x-axis" aria-hidden="true">
        <span>{label("watch.seconds", { seconds: 0 })}</span>
        <span style={{ marginRight: `${100 - x(until)}%` }}>
          {label("watch.seconds", { seconds: Math.round(until / 1e6) })}
        </span>
      </div>
      <ol class="events">
        {marks.map(({ at, events }, index) => (
          <li key={at}>
            <b>{index + 1}</b> {sentencesOf(events).join("; ")}
          </li>
        ))}
        {commands.length > 0 && (
          <li aria-hidden="true">
            <b class="command-mark">$</b> {label("watch.event_command")}
          </li>
        )}
      </ol>
    </figure>
  );
}

function Caption({ metric, series }: { metric: string; series: readonly Series[] }) {
  const hasGap = series.some(({ points }) => points.some(({ at, value }) => at > 0 && value === null));
  return (
    <figcaption>
      <code>{metric}</code>
      {series.map(({ label }, index) => (
        <span key={label} class="legend" data-series={index} hidden={label === ""}>
          {label}
        </span>
      ))}
      {hasGap && <span class="soft">{label("watch.gap")}</span>}
    </figcaption>
  );
}

function marksOf(run: Run, until: Micros): Mark[] {
  const marks: Mark[] = [];
  for (const event of eventsOf(run, until)) {
    const last = marks.at(-1);
    if (last !== undefined && event.at - last.at < MARK_WIDTH * until) last.events.push(event);
    else marks.push({ at: event.at, events: [event] });
  }
  return marks;
}

function pathOf({ points }: Series, x: (at: Micros) => number, y: (value: number) => number): string {
  const steps = points.map(({ at, value }, index) => {
    if (value === null) return "";
    const isJoined = index > 0 && points[index - 1].value !== null;
    const end = index + 1 < points.length ? x(points[index + 1].at) : 100;
    return `${isJoined ? "V" : `M${x(at)} `}${y(value)}H${end}`;
  });
  return steps.join("");
}
