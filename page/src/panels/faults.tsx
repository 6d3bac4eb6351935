/** The lane of faults: a bar for each death, pause, cut, slow link, bad disk and wrong clock. */

import { activeFaults, assignRows, type Fault, faultsOf } from "../picture/faults.ts";
import { firstFitting, type Layout } from "../picture/layout.ts";
import { StatusMark } from "../picture/marks.tsx";
import { pluralize } from "../run/format.ts";
import type { Run } from "../run/run.ts";
import { time } from "../view/state.ts";
import { Name, type Panel, State } from "./panel.tsx";

/** `title` names one of two compared runs. Without it, a run without faults has no lane. */
export function faultsPanel(run: Run, layout: Layout, title?: string): Panel[] {
  const { em } = layout;
  const faults = faultsOf(run);
  if (faults.length === 0 && title === undefined) return [];
  const bars = faults.map((fault) => {
    const x0 = layout.x(fault.from);
    return { fault, x0, x1: Math.max(x0 + 3, layout.x(Math.min(fault.to, run.end))) };
  });
  const rows = assignRows(bars, layout.compared === null ? 3 : 2);
  const count = rows.reduce((most, row) => Math.max(most, row + 1), 1);
  const row = Math.round(em * (count > 1 ? 1.15 : 1.4));
  const height = Math.max(count * row, layout.narrow ? em * 1.4 : 0);
  const middle = (index: number) => (rows[index] + 0.5) * row;
  // An event has no bar, so its label may extend to the next fault in its row.
  const labelEnd = (index: number) => {
    const next = bars.find((_, later) => later > index && rows[later] === rows[index])?.x0 ?? layout.x1;
    return bars[index].fault.kind === "event" ? next : Math.min(next, bars[index].x1);
  };
  return [
    {
      key: "faults",
      height: height + em * 0.4,
      drawing: (
        <>
          <Name
            layout={layout}
            y={height / 2}
            text={title ?? "faults"}
            tone={title === undefined ? "soft" : "run-title"}
          />
          {bars.map(({ fault, x0, x1 }, index) => (
            <rect
              key={index}
              class={`fault-bar ${fault.kind}-bar`}
              x={x0}
              y={middle(index) - row / 2 + 1}
              width={x1 - x0}
              height={row - 2}
              rx={2}
            >
              <title>{fault.labels[0]}</title>
            </rect>
          ))}
        </>
      ),
      labels: (
        <>
          {bars.map(({ fault, x0 }, index) => (
            <Label key={index} fault={fault} x0={x0} x1={labelEnd(index)} y={middle(index)} em={em} />
          ))}
        </>
      ),
      states: <Active run={run} layout={layout} y={height / 2} />,
    },
  ];
}

function Label({
  fault: { kind, labels },
  x0,
  x1,
  y,
  em,
}: {
  fault: Fault;
  x0: number;
  x1: number;
  y: number;
  em: number;
}) {
  const size = em * 0.88;
  const marked = kind === "dead" || kind === "paused" || kind === "stopped";
  const indent = em * (marked ? 1.4 : 0.5);
  const text = firstFitting(labels, x1 - x0 - indent - 2, size);
  return (
    <>
      {marked && x1 - x0 > em * 1.2 && <StatusMark status={kind} x={x0 + em * 0.75} y={y} size={em * 0.28} />}
      {text !== null && (
        <text class="halo on-warning" x={x0 + indent} y={y + size * 0.35} font-size={size}>
          {text}
        </text>
      )}
    </>
  );
}

function Active({ run, layout, y }: { run: Run; layout: Layout; y: number }) {
  const active = activeFaults(run, time.value);
  if (active.length === 0) return <LastFault run={run} layout={layout} y={y} />;
  const count = pluralize(active.length, "fault");
  const space = layout.width - layout.x1 - layout.em * 1.2;
  const only = active.length === 1 && !layout.narrow ? firstFitting(active[0].labels, space, layout.em, true) : null;
  return <State layout={layout} y={y} state={only ?? count} bad />;
}

/** The consequences of a fault outlast it, so the last one is still named. */
function LastFault({ run, layout, y }: { run: Run; layout: Layout; y: number }) {
  const past = faultsOf(run).filter(({ to }) => to <= time.value);
  if (past.length === 0) return <State layout={layout} y={y} state="none yet" bad={false} />;
  const last = past.reduce((latest, fault) => (fault.to >= latest.to ? fault : latest));
  const texts = last.labels.map((label) => `earlier: ${label}`);
  const state = firstFitting(texts, layout.width - layout.x1 - layout.em * 1.2, layout.em * 0.85, true) ?? "ended";
  return <State layout={layout} y={y} state={state} bad={false} />;
}
