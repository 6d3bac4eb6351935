/** The tab "Shell" of Details: the terminal, and the controls that Try has too. */

import { rulesOf } from "../learn/chapter.ts";
import { problem } from "../learn/navigation.ts";
import { continueRun, desk, reshape, startAgain, startIdle } from "../learn/tabs.ts";
import { formatClock } from "../run/format.ts";
import type { Run } from "../run/run.ts";
import { goTo, time } from "../view/state.ts";
import { Control, SessionControls } from "./controls.tsx";
import { type Session, sessionOf } from "./session.ts";
import { Terminal } from "./terminal.tsx";

const IN_A_SESSION = "Click a broker to break it, or type kafka-topics, docker, status or help.";
const IN_A_RUN = "A command continues this run from the current moment, without the rest of its steps.";

export function ShellPane({ run }: { run: Run }) {
  const session = sessionOf(run);
  // The terminal keeps its place, and with it the focus, when a command turns a run into a session.
  return (
    <section class="play-pane" aria-label="Shell">
      <Terminal
        session={session}
        greeting={session ? IN_A_SESSION : IN_A_RUN}
        onFirstCommand={() => continueRun(run)}
      />
      {problem.value !== "" && <p role="alert">{problem.value}</p>}
      {session ? <Controls session={session} /> : <WaysIn run={run} />}
    </section>
  );
}

function WaysIn({ run }: { run: Run }) {
  return (
    <div class="row">
      <button type="button" onClick={() => continueRun(run)}>
        Play on from {formatClock(time.value)}
      </button>
      <button type="button" onClick={startIdle}>
        Start with an idle cluster
      </button>
      {desk.value !== null && (
        <button type="button" onClick={() => desk.value?.session.show()}>
          Return to your session
        </button>
      )}
    </div>
  );
}

function Controls({ session }: { session: Session }) {
  const { end } = session.state.value;
  const behind = Math.floor((end - time.value) / 1000);
  if (behind > 0) {
    return (
      <div class="row">
        <span>This is the past: clicks and commands act at {formatClock(end)}.</span>
        <button type="button" onClick={() => goTo(end)}>
          Go there
        </button>
        <button type="button" onClick={() => session.perform([{ kind: "back", ms: behind }])}>
          Undo all after {formatClock(time.value)}
        </button>
      </div>
    );
  }

  if (desk.value === null) return null;
  const { chapter, tab } = desk.value;
  return (
    <SessionControls session={session} rules={rulesOf(chapter, tab)} chapter={chapter} onReshape={reshape}>
      <Control name="restart" text="Start again" onClick={startAgain} />
    </SessionControls>
  );
}
