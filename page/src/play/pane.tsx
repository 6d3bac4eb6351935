/** The tab of free play: forms, the shell, and the controls of time. */

import { formatClock } from "../run/format.ts";
import type { Run } from "../run/run.ts";
import { goTo, time } from "../view/state.ts";
import { clock, perform, setClock } from "./clock.ts";
import { Forms } from "./forms.tsx";
import { continueRun, isSession, latest, openFreePlay, pending, startSession } from "./session.ts";
import { interrupt, Terminal } from "./terminal.tsx";

const IN_A_SESSION = "Click a broker to break it, or type kafka-topics, docker, status or help.\n";
const IN_A_RUN = "A command continues this run from the playhead, without the rest of its steps.\n";

export function ShellPane({ run }: { run: Run }) {
  const isLive = isSession(run);
  // The terminal keeps its place, and with it the focus, when a command turns a run into a session.
  return (
    <section class="play-pane" aria-label="Shell">
      <div class="stack play-forms">{isLive && <Forms run={run} />}</div>
      <Terminal greeting={isLive ? IN_A_SESSION : IN_A_RUN} />
      <div class="row">
        {isLive ? <TimeControls run={run} /> : <WaysIn run={run} />}
        {pending.value > 0 && <span class="soft play-busy">working …</span>}
      </div>
    </section>
  );
}

function WaysIn({ run }: { run: Run }) {
  return (
    <>
      <button type="button" onClick={() => continueRun(run)}>
        Play on from {formatClock(time.value)}
      </button>
      <button type="button" onClick={() => startSession({ seed: run.lab.seed })}>
        Start with an idle cluster
      </button>
      {latest.value !== null && (
        <button type="button" onClick={() => openFreePlay()}>
          Return to your session
        </button>
      )}
    </>
  );
}

function TimeControls({ run }: { run: Run }) {
  const isRunning = clock.value === "running";
  const behind = Math.floor((run.end - time.value) / 1000);
  if (behind > 0) {
    return (
      <>
        <span>This is the past: clicks and commands act at {formatClock(run.end)}.</span>
        <button type="button" onClick={() => goTo(run.end)}>
          Go there
        </button>
        <button type="button" onClick={() => perform({ kind: "back", ms: behind })}>
          Undo all after {formatClock(time.value)}
        </button>
      </>
    );
  }
  return (
    <>
      <button type="button" onClick={() => setClock(isRunning ? "paused" : "running")}>
        {isRunning ? "Stop the clock" : "Run the clock"}
      </button>
      <button type="button" onClick={() => perform({ kind: "wait", ms: 10_000 })}>
        Wait 10 s
      </button>
      <button type="button" onClick={() => perform({ kind: "back" })}>
        Undo
      </button>
      <button type="button" title="End the command, as Ctrl+C does" onClick={interrupt}>
        ^C
      </button>
      <button type="button" onClick={() => startSession({ seed: run.lab.seed })}>
        Start again
      </button>
    </>
  );
}
