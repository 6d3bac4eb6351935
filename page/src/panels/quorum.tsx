/** Panel that shows the controller quorum over time: running controllers, the leader, and leaderless periods. */

import { firstFitting, type Layout, textWidth } from "../picture/layout.ts";
import { Cross } from "../picture/ribbon.tsx";
import { ribbonShape } from "../picture/ribbon-shape.ts";
import { type Quorum, quorumBreakpoints } from "../run/quorum.ts";
import { statusAt } from "../run/replica-state.ts";
import type { Process, Run } from "../run/run.ts";
import { spanAt } from "../run/spans.ts";
import { time } from "../view/state.ts";
import { Name, type Panel, State } from "./panel.tsx";

export function quorumPanel(run: Run, quorum: Quorum, layout: Layout): Panel {
  const { controllers } = quorum;
  const row = Math.round((controllers.length > 3 ? 3 : 3.8) * layout.em);
  const head = Math.round(layout.em);
  const middle = (index: number) => head + (index + 0.5) * row;
  return {
    key: "quorum",
    height: head + row * controllers.length,
    drawing: (
      <>
        <Area end={run.end} quorum={quorum} layout={layout} top={head} row={row} />
        {controllers.map((controller, index) => (
          <g key={controller.name}>
            <Name
              layout={layout}
              y={middle(index) + layout.em * (layout.narrow ? 0.4 : 0)}
              text={`${controller.id}`}
              who={controller.name}
            />
            {!layout.narrow && (
              <text class="soft" x={0} y={middle(index) + layout.em * 1.3}>
                controller
              </text>
            )}
            <ControllerLine quorum={quorum} controller={controller} layout={layout} y={middle(index)} />
          </g>
        ))}
        <Gaps quorum={quorum} layout={layout} y={head + (row * controllers.length) / 2} />
      </>
    ),
    states: (
      <>
        {controllers.map((controller, index) => (
          <ControllerState
            key={controller.name}
            quorum={quorum}
            controller={controller}
            layout={layout}
            y={middle(index)}
          />
        ))}
      </>
    ),
  };
}

/** Area that covers the running controllers, hatched while there is no leader. */
function Area({
  quorum,
  end,
  layout,
  top,
  row,
}: {
  quorum: Quorum;
  end: number;
  layout: Layout;
  top: number;
  row: number;
}) {
  const { controllers, leaders } = quorum;
  const breakpoints = [...new Set([0, ...quorumBreakpoints(quorum), end])]
    .filter((at) => at >= 0)
    .sort((a, b) => a - b);
  const columns = breakpoints.slice(1).map((to, index) => ({
    x0: layout.x(breakpoints[index]),
    x1: layout.x(to),
    inside: controllers.map((controller) => statusAt(controller, breakpoints[index]) === "runs"),
  }));
  const shape = ribbonShape(columns, top, row);
  const gaps = leaders.filter(({ value }) => value === null);
  const height = row * controllers.length;
  return (
    <>
      <path class="isr" d={shape.area} />
      {gaps.map(({ from, to }) => (
        <rect
          key={from}
          class="hatch"
          x={layout.x(from)}
          y={top}
          width={layout.x(to) - layout.x(from)}
          height={height}
        />
      ))}
      <path class="isr-edge" d={shape.edge} stroke-width={layout.em / 4} />
    </>
  );
}

/** The line of a controller: thick while it leads. */
function ControllerLine({
  quorum,
  controller,
  layout,
  y,
}: {
  quorum: Quorum;
  controller: Process;
  layout: Layout;
  y: number;
}) {
  const { em } = layout;
  const terms = quorum.leaders.filter(({ value }) => value === controller.name);
  return (
    <>
      {controller.status.map(({ from, to, value }, index) =>
        value === "runs" ? (
          <path key={from} class="follows" d={`M${layout.x(from)} ${y}H${layout.x(to)}`} stroke-width={em / 8} />
        ) : index > 0 ? (
          <Cross key={from} x={layout.x(from)} y={y} size={em * 0.58} />
        ) : null,
      )}
      {terms.map(({ from, to }) => (
        <g key={from}>
          <path class="leads" d={`M${layout.x(from)} ${y}H${layout.x(to)}`} stroke-width={em / 2} />
          {firstFitting(["leader"], layout.x(to) - layout.x(from) - em, em, true) !== null && (
            <text class="strong" x={layout.x(from) + em * 0.8} y={y - em * 0.55}>
              leader
            </text>
          )}
        </g>
      ))}
    </>
  );
}

function Gaps({ quorum, layout, y }: { quorum: Quorum; layout: Layout; y: number }) {
  const { em } = layout;
  return (
    <>
      {quorum.leaders.map(({ from, to, value }) => {
        const [x0, x1] = [layout.x(from), layout.x(to)];
        const text = value === null ? firstFitting(["nobody leads", "nobody"], x1 - x0 - 2.6 * em, em, true) : null;
        if (text === null) return null;
        const width = textWidth(text, em, true) + 1.6 * em;
        return (
          <g key={from}>
            <rect
              class="paper"
              x={(x0 + x1 - width) / 2}
              y={y - em * 0.9}
              width={width}
              height={em * 1.8}
              rx={em * 0.9}
            />
            <text class="strong bad middle" x={(x0 + x1) / 2} y={y + em * 0.35}>
              {text}
            </text>
          </g>
        );
      })}
    </>
  );
}

function ControllerState({
  quorum,
  controller,
  layout,
  y,
}: {
  quorum: Quorum;
  controller: Process;
  layout: Layout;
  y: number;
}) {
  const status = statusAt(controller, time.value);
  const leads = spanAt(quorum.leaders, time.value).value === controller.name;
  const state = status !== "runs" ? status : leads ? "leader" : "runs";
  return <State layout={layout} y={y + layout.em * 0.4} state={state} bad={status !== "runs"} detail="" />;
}
