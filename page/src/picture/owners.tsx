/** Draws a consumer group's partition assignment over time. */

import type { Group, Run } from "../run/run.ts";
import { ownerSpans } from "../run/subject.ts";
import { firstFitting, type Layout, textWidth } from "./layout.ts";
import { Cross } from "./ribbon.tsx";

interface Props {
  readonly run: Run;
  readonly group: Group;
  readonly layout: Layout;
  readonly top: number;
  readonly row: number;
}

export function Owners({ run, group, layout, top, row }: Props) {
  const { em } = layout;
  const gap = em * 0.4;
  return (
    <g>
      {group.partitions.map((partition, index) => {
        const spans = ownerSpans(run, group.name, partition);
        const y = top + index * row;
        return spans.map(({ from, to, value }, order) => {
          const [x0, x1] = [layout.x(from), layout.x(to)];
          const middle = (x0 + x1) / 2;
          const reads = value.reads && value.owner !== null;
          const labels = reads ? [value.owner ?? ""] : value.idle ? ["nobody reads", "nobody"] : ["no member"];
          const size = reads && firstFitting(labels, x1 - x0 - em * 0.8, em, true) === null ? em * 0.75 : em;
          const text = row < em * 2 ? null : firstFitting(labels, x1 - x0 - em * (reads ? 0.8 : 2), size, true);
          const other = group.members.indexOf(value.owner ?? "") % 2 === 1;
          const width = text === null ? 0 : textWidth(text, size, true) + 1.6 * em;
          const ownerFailed = value.idle && value.owner !== null && spans[order - 1]?.value.owner === value.owner;
          return (
            <g key={`${partition} ${from}`}>
              <rect
                class={reads ? (other ? "owner other" : "owner") : value.idle ? "hatch" : "nothing"}
                x={x0 + 1}
                y={y + gap}
                width={Math.max(0, x1 - x0 - 2)}
                height={row - 2 * gap}
              />
              {value.idle && text !== null && (
                <rect
                  class="paper"
                  x={middle - width / 2}
                  y={y + row / 2 - em * 0.9}
                  width={width}
                  height={em * 1.8}
                  rx={em * 0.9}
                />
              )}
              {text !== null && (
                <text
                  class={`middle ${reads ? "strong" : value.idle ? "strong bad" : "soft"}`}
                  x={middle}
                  y={y + row / 2 + em * 0.36}
                  font-size={size}
                >
                  {text}
                </text>
              )}
              {ownerFailed && <Cross x={x0} y={y + row / 2} size={em * 0.58} />}
            </g>
          );
        });
      })}
    </g>
  );
}
