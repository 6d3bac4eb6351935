/** The tab Check: a task, and the ticks that the simulator's marker gives it. */

import { useState } from "preact/hooks";
import { label } from "../labels.ts";
import { SessionControls } from "../play/controls.tsx";
import type { Marks } from "../play/marks.ts";
import { rulesOf } from "./chapter.ts";
import { NextButton, Panel, Prose, Sign, useScrollToWords } from "./frame.tsx";
import { HandIn } from "./hand-in.tsx";
import { afterTab } from "./navigation.ts";
import { type Desk, reshape } from "./tabs.ts";
import { answerOf, RestartButtons, SessionScene } from "./try-view.tsx";
import { CourseTerminal } from "./type-view.tsx";
import { type SolutionState, solutionState } from "./work.ts";

export function CheckView({ desk }: { desk: Desk }) {
  const { chapter, session } = desk;
  const task = chapter.check;
  const rules = rulesOf(chapter, "check");
  const [showsHint, setShowsHint] = useState(false);
  const [showsTerminal, setShowsTerminal] = useState(task?.controls?.includes("type") ?? false);
  useScrollToWords(showsHint);
  const marks = session.marks.value;
  if (task === null || marks === null) return null;

  const answer = answerOf(session);
  const note = marks.solved ? label("check.solved_note") : showsHint ? task.hint : task.note;
  const foot = (
    <>
      <Ticks marks={marks} maxFaults={task.maxFaults} solution={solutionState(chapter)} />
      {showsTerminal && <CourseTerminal session={session} />}
      <SessionControls session={session} rules={rules} chapter={chapter} onReshape={reshape}>
        {rules.offers("type") && (
          <button
            type="button"
            data-control="terminal"
            aria-pressed={showsTerminal}
            onClick={() => setShowsTerminal(!showsTerminal)}
          >
            {label("check.terminal")}
          </button>
        )}
        <HandIn chapter={chapter} />
      </SessionControls>
    </>
  );
  const footer = (
    <>
      <div>
        <RestartButtons desk={desk} isDue={marks.dead_end} />
        {task.hint !== "" && !marks.solved && (
          <button
            type="button"
            class="quiet"
            data-control="hint"
            aria-pressed={showsHint}
            onClick={() => setShowsHint(!showsHint)}
          >
            {label("check.hint")}
          </button>
        )}
      </div>
      <p class="aside" aria-live="polite">
        {answer !== null && <Prose text={`${answer.headline} ${answer.note}`} />}
      </p>
      <div>
        <NextButton next={afterTab(desk)} isDue={marks.solved} />
      </div>
    </>
  );

  const headline = marks.solved ? label("check.solved_task", { task: task.show }) : task.show;
  return (
    <Panel
      {...{ headline, note, foot, footer }}
      isGood={marks.solved}
      refusal={session.refusal.value || obstacleOf(marks)}
    >
      <SessionScene desk={desk} />
    </Panel>
  );
}

/** Returns why no further click can solve the task, or "". */
function obstacleOf({ forbidden, failed, invariants, goals }: Marks): string {
  if (forbidden !== null) {
    const step = "step" in forbidden ? forbidden.step : "";
    return label(`check.forbidden.${forbidden.kind}`, { step, count: "max" in forbidden ? forbidden.max : 0 });
  }
  if (failed !== null) return label("check.failed", { reason: failed });
  if (invariants.some(({ holds }) => !holds)) return label("check.broken_rule");

  const missed = goals.find((goal) => goal.out_of_reach);
  return missed === undefined ? "" : label("check.out_of_reach", { goal: missed.label });
}

const SIGNS = { holds: "✓ ", broken: "✕ ", reached: "✓ ", open: "○ " };

function Ticks({ marks, maxFaults, solution }: { marks: Marks; maxFaults: number | null; solution: SolutionState }) {
  const tick = (text: string, state: keyof typeof SIGNS) => (
    <li data-tick={state}>
      <Sign text={SIGNS[state] + text} />
      <span class="visually-hidden">{label(`check.tick.${state}`, { condition: text })}</span>
    </li>
  );
  return (
    <ul class="ticks" aria-label={label("check.conditions")} aria-live="polite" data-solved={marks.solved}>
      {maxFaults !== null &&
        tick(
          label("check.faults", { count: marks.faults, max: maxFaults }),
          marks.faults > maxFaults ? "broken" : "holds",
        )}
      {marks.invariants.map((invariant) => tick(invariant.label, invariant.holds ? "holds" : "broken"))}
      {marks.goals.map((goal) => tick(goal.label, goal.reached ? "reached" : goal.out_of_reach ? "broken" : "open"))}
      {solution === "solved" && !marks.solved && tick(label("check.kept"), "reached")}
      {solution === "outdated" && tick(label("check.outdated"), "open")}
    </ul>
  );
}
