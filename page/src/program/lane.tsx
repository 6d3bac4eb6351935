/** The lane of a program: a row for each kind of step, and a line from each step to the next. */

import type { Lane, Mark } from "../film/story.ts";
import { Name, type Panel } from "../panels/panel.tsx";
import { firstFitting, type Layout, textWidth } from "../picture/layout.ts";
import { Cross } from "../picture/marks.tsx";
import { covered, time } from "../view/state.ts";

const ROWS = ["input", "result", "response", "commit", "process"] as const;

export function lanePanel({ marks, message }: Lane, layout: Layout): Panel {
  const { em, x } = layout;
  // An empty row of results is the point of many findings.
  const rows = ROWS.filter((row) => row === "result" || marks.some((mark) => mark.row === row));
  const height = Math.round(em * 1.75);
  const y = (row: Mark["row"]) => (rows.indexOf(row) + 0.5) * height;
  // The line runs between the rows, where it crosses no label.
  const line = marks.slice(1).map((to, index) => {
    const from = marks[index];
    const between = y(from.row) + (y(to.row) < y(from.row) ? -height : height) / 2;
    return `M${x(from.at)} ${y(from.row)}V${between}H${x(to.at)}V${y(to.row)}`;
  });
  return {
    key: "program",
    height: rows.length * height + em * 0.2,
    drawing: (
      <>
        {rows.map((row) => (
          <Name
            key={row}
            layout={layout}
            y={y(row)}
            text={row}
            suffix={row === "input" ? (message ?? "") : undefined}
          />
        ))}
        <path class="slants" d={line.join("")} stroke-width={em / 7} />
      </>
    ),
    labels: (
      <g class="program-lane">
        {marks.every(({ row }) => row !== "result") && (
          <text class="soft halo" x={layout.x0} y={y("result") + em * 0.33}>
            none
          </text>
        )}
        {marks.map((mark, index) => {
          const next = marks.find(({ row }, later) => later > index && row === mark.row);
          return (
            <Step
              key={index}
              mark={mark}
              layout={layout}
              y={y(mark.row)}
              end={next === undefined ? layout.width : x(next.at)}
            />
          );
        })}
      </g>
    ),
  };
}

function Step({ mark, layout, y, end }: { mark: Mark; layout: Layout; y: number; end: number }) {
  // A label may extend beyond the cover.
  if (covered.value && mark.at > time.value) return null;
  const { em } = layout;
  const [x, size] = [layout.x(mark.at), em * 0.92];
  const label = firstFitting(mark.labels, end - x - em * 1.2, size, mark.decisive) ?? "";
  const width = textWidth(label, size, mark.decisive) + em * (mark.decisive ? 1.9 : 1.4);
  return (
    <g>
      <title>
        {mark.who} {mark.text}
      </title>
      <rect
        class={mark.decisive ? "fault-bar" : "paper"}
        x={x - em * 0.7}
        y={y - em * 0.7}
        width={width}
        height={em * 1.4}
        rx={em * 0.7}
      />
      {mark.bad ? <Cross x={x} y={y} size={em * 0.3} /> : <circle class="taken" cx={x} cy={y} r={em * 0.33} />}
      <text
        class={mark.decisive ? "strong" : mark.bad ? "bad" : ""}
        x={x + em * 0.7}
        y={y + size * 0.35}
        font-size={size}
      >
        {label}
      </text>
    </g>
  );
}
