/** Panel that shows the controller quorum over time: the voters that run, the leader, and leaderless periods. */

import { firstFitting, type Layout, rowHeight } from "../picture/layout.ts";
import { LeaderLabel, leaderWidth, Pill, StatusMark } from "../picture/marks.tsx";
import { ribbonShape } from "../picture/ribbon-shape.ts";
import { type Quorum, quorumBreakpoints } from "../run/quorum.ts";
import { localName, type Process, type Run, statusAt } from "../run/run.ts";
import { type Micros, spanAt } from "../run/spans.ts";
import { time } from "../view/state.ts";
import { Name, type Panel, State } from "./panel.tsx";

interface Props {
  readonly run: Run;
  readonly quorum: Quorum;
  readonly layout: Layout;
  readonly row: number;
}

type RowProps = Props & { readonly controller: Process; readonly y: number };

export function quorumPanel(run: Run, quorum: Quorum, layout: Layout): Panel {
  const { controllers } = quorum;
  const row = rowHeight(layout, controllers.length);
  const props = { run, quorum, layout, row };
  const rows = controllers.map((controller, index) => ({ ...props, controller, y: (index + 0.5) * row }));
  return {
    key: "quorum",
    height: row * controllers.length + layout.em * 0.7,
    drawing: (
      <>
        <Area {...props} />
        {rows.map((row) => (
          <ControllerLine key={row.controller.name} {...row} />
        ))}
      </>
    ),
    labels: (
      <>
        {rows.map((row) => (
          <ControllerMarks key={row.controller.name} {...row} />
        ))}
        <Gaps {...props} />
      </>
    ),
    states: (
      <>
        {rows.map((row) => (
          <ControllerState key={row.controller.name} {...row} />
        ))}
      </>
    ),
  };
}

function voterChanges({ film }: Run, { cluster }: Quorum) {
  return (film.voters ?? []).filter((change) => (change.cluster ?? "") === cluster);
}

/** In a film that does not list the voters, every controller counts as one. */
function isVoter(run: Run, quorum: Quorum, { id }: Process, at: Micros): boolean {
  return (
    voterChanges(run, quorum)
      .findLast((change) => change.at <= at)
      ?.voters.includes(id ?? -1) ?? true
  );
}

/** Area that covers the running voters, hatched while there is no leader. */
function Area({ run, quorum, layout, row }: Props) {
  const { controllers, leaders } = quorum;
  const { x } = layout;
  const changes = [0, ...quorumBreakpoints(quorum), ...voterChanges(run, quorum).map(({ at }) => at), run.end];
  const times = [...new Set(changes)].filter((at) => at >= 0).sort((a, b) => a - b);
  const columns = times.slice(0, -1).map((from, index) => ({
    x0: x(from),
    x1: x(times[index + 1]),
    inside: controllers.map((node) => statusAt(node, from) === "runs" && isVoter(run, quorum, node, from)),
  }));
  const shape = ribbonShape(columns, 0, row);
  return (
    <>
      <path class="isr" d={shape.area} />
      {leaders
        .filter(({ value }) => value === null)
        .map(({ from, to }) => (
          <rect key={from} class="hatch" x={x(from)} width={x(to) - x(from)} height={row * controllers.length} />
        ))}
      <path class="isr-edge" d={shape.edge} stroke-width={layout.em / 6} />
    </>
  );
}

/** The line of a controller: thick while it leads. */
function ControllerLine({ quorum, controller, layout, row, y }: RowProps) {
  const { em, x } = layout;
  const path = (spans: readonly { from: Micros; to: Micros }[]) =>
    spans.map(({ from, to }) => `M${x(from)} ${y}H${x(to)}`).join("");
  return (
    <>
      <Name
        layout={layout}
        y={y}
        text={localName(quorum, controller.name)}
        short={`${controller.id}`}
        who={controller.name}
      />
      <path
        class="follows"
        d={path(controller.status.filter(({ value }) => value === "runs"))}
        stroke-width={em / 10}
      />
      <path
        class="leads"
        d={path(quorum.leaders.filter(({ value }) => value === controller.name))}
        stroke-width={leaderWidth(em, row)}
      />
    </>
  );
}

function ControllerMarks({ quorum, controller, layout: { em, x }, row, y }: RowProps) {
  return (
    <>
      {quorum.leaders
        .filter(({ value }) => value === controller.name)
        .map(({ from, to }) => (
          <LeaderLabel key={from} x0={x(from)} x1={x(to)} y={y} em={em} row={row} />
        ))}
      {controller.status
        .filter(({ value }, index) => value !== "runs" && index > 0)
        .map(({ from, value }) => (
          <StatusMark key={from} status={value} x={x(from)} y={y} size={Math.min(em * 0.48, row * 0.35)} />
        ))}
    </>
  );
}

function Gaps({ quorum, layout: { em, x }, row }: Props) {
  return (
    <>
      {quorum.leaders.map(({ from, to, value }) => {
        const text =
          value === null ? firstFitting(["nobody leads", "nobody"], x(to) - x(from) - 2.2 * em, em, true) : null;
        const y = (row * quorum.controllers.length) / 2;
        return text === null ? null : <Pill key={from} text={text} x={(x(from) + x(to)) / 2} y={y} size={em} />;
      })}
    </>
  );
}

function ControllerState({ run, quorum, controller, layout, y }: RowProps) {
  const status = statusAt(controller, time.value);
  const leads = spanAt(quorum.leaders, time.value).value === controller.name;
  const state = status !== "runs" ? status : leads ? "leader" : "runs";
  const role = isVoter(run, quorum, controller, time.value) ? "voter" : "observer";
  return (
    <State
      layout={layout}
      y={y}
      state={state}
      bad={status !== "runs"}
      detail={run.film.voters === undefined ? "" : role}
    />
  );
}
