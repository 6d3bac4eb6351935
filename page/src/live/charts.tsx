/** Small charts of the last two minutes. */

import { shorten } from "../cluster/text.ts";
import { formatCount } from "../run/format.ts";
import { formatBytes } from "./controls.tsx";
import { type Sample, WINDOW } from "./series.ts";
import { samples } from "./store.ts";

interface Line {
  readonly label: string;
  readonly style: string;
  readonly value: (sample: Sample) => number | undefined;
}

const LAG_STYLES = ["blue", "purple dashed", "ink dotted"];
/** A longer time without a sample is left blank, in seconds. */
const MAX_GAP = 3;

const formatRate = (rate: number) => (rate < 9.95 ? `${Number(rate.toPrecision(2))}` : formatCount(Math.round(rate)));

export function Charts() {
  const lags = [...(samples.value.at(-1)?.lags ?? [])];
  const largest = lags.toSorted((a, b) => b[1] - a[1]).slice(0, LAG_STYLES.length);
  const groups = lags.filter((lag) => largest.includes(lag));
  return (
    <div class="live-charts">
      <Chart
        title="Messages per second"
        format={formatRate}
        least={5}
        lines={[{ label: "", style: "blue filled", value: (it) => it.messageRate }]}
      />
      <Chart
        title="Bytes per second"
        format={formatBytes}
        least={1000}
        lines={[{ label: "", style: "blue filled", value: (it) => it.byteRate }]}
      />
      <Chart
        title="Partitions"
        format={formatCount}
        least={2}
        lines={[
          { label: "under-replicated", style: "orange filled", value: (it) => it.underReplicated },
          { label: "offline", style: "ink dashed", value: (it) => it.offline },
        ]}
      />
      <Chart
        title={lags.length > groups.length ? "Largest lags" : "Lag"}
        format={formatCount}
        least={10}
        lines={groups.map(([name], index) => ({
          label: shorten(name, 12),
          style: LAG_STYLES[index],
          value: (it) => it.lags.get(name),
        }))}
      />
    </div>
  );
}

/** Returns the smallest of 1, 2, 5, 10, 20 … that is at least `value`. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5].find((step) => step * power >= value) ?? 10);
}

interface ChartProps {
  readonly title: string;
  readonly lines: readonly Line[];
  readonly format: (value: number) => string;
  /** The least value at the top of the scale. */
  readonly least: number;
}

function Chart({ title, lines, format, least }: ChartProps) {
  const [all, last] = [samples.value, samples.value.at(-1)];
  const peak = Math.max(0, ...lines.flatMap(({ value }) => all.map((sample) => value(sample) ?? 0)));
  const top = roundUp(Math.max(least, peak));
  return (
    <figure>
      <figcaption>
        <span class="soft">{title}</span>
        {lines.map(({ label, style, value }) => (
          <span key={label} class={`live-line ${style}`}>
            {label !== "" && <i />}
            <b>{format((last && value(last)) ?? 0)}</b> <bdi>{label}</bdi>
          </span>
        ))}
      </figcaption>
      <div class="live-plot">
        <svg
          viewBox="0 0 1000 100"
          preserveAspectRatio="none"
          role="img"
          aria-label={`${title}: at most ${format(peak)} in the last two minutes`}
        >
          {lines.flatMap(({ label, style, value }) =>
            stretches(all, value, top).map((points, index) => (
              <g key={`${label} ${index}`} class={`live-line ${style}`}>
                {style.includes("filled") && (
                  <polygon points={`${points[0][0]},100 ${points.join(" ")} ${points.at(-1)?.[0]},100`} />
                )}
                <polyline points={points.join(" ")} />
              </g>
            )),
          )}
        </svg>
        <small aria-hidden="true">{format(top)}</small>
        <small aria-hidden="true">2 min ago</small>
      </div>
    </figure>
  );
}

/** Returns the points of each stretch without a gap. */
function stretches(all: readonly Sample[], value: Line["value"], top: number): [number, number][][] {
  const [now, found] = [all.at(-1)?.at ?? 0, [] as [number, number][][]];
  let previous = Number.NEGATIVE_INFINITY;
  for (const sample of all) {
    const y = value(sample);
    if (y === undefined) continue;
    if (sample.at - previous > MAX_GAP) found.push([]);
    previous = sample.at;
    const point: [number, number] = [
      Math.round(1000 * (1 - (now - sample.at) / WINDOW)),
      Math.round(100 * (1 - y / top)),
    ];
    const points = found[found.length - 1];
    // A level stretch needs only its two ends.
    if (points.at(-1)?.[1] === point[1] && points.at(-2)?.[1] === point[1]) points.pop();
    points.push(point);
  }
  return found;
}
