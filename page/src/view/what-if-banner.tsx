/** The lines above the sentence: the state of the simulator, what was changed, and what difference that makes. */

import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { isSession } from "../play/session.ts";
import { formatTime } from "../run/format.ts";
import type { Run } from "../run/run.ts";
import { connectionProblem } from "../runner/server-transport.ts";
import { describeChanges } from "../scenario/changes.ts";
import { comparisonOf } from "./compare.tsx";
import { runner, running, takeBack } from "./rerun.ts";
import { RunError } from "./run-error.tsx";
import { divergence, goTo, previousRun } from "./state.ts";

export function WhatIfBanner({ run }: { run: Run }) {
  return (
    <>
      {connectionProblem.value !== "" && (
        <p class="what-if-banner bad strong" role="alert">
          {connectionProblem.value}
        </p>
      )}
      {running.value && (
        <p class="what-if-banner" role="status">
          The cluster runs …{" "}
          <button type="button" onClick={() => runner.value?.stop()}>
            Stop
          </button>
        </p>
      )}
      <RunError />
      {!isSession(run) && !running.value && <Changes run={run} />}
    </>
  );
}

function Changes({ run }: { run: Run }) {
  const [before, parts] = [previousRun.value, divergence.value];
  const marks = useMemo(() => describeChanges(run), [run]);
  const headline = comparisonOf(run)?.headline;
  const line = useRef<HTMLParagraphElement>(null);
  useLayoutEffect(() => {
    // The pressed button may no longer exist, so give keyboard users a new focus position.
    if (before !== null && document.activeElement === document.body) line.current?.focus({ preventScroll: true });
  }, [run, before]);
  if (marks.length === 0 && before === null) return null;
  return (
    <p class="what-if-banner" tabIndex={-1} ref={line} aria-live="polite">
      {marks.length > 0 && <strong>What if {marks.join(", and ")}? </strong>}
      {headline !== undefined && <span class="strong difference">{headline}. </span>}
      {before !== null && (
        <>
          {parts === null && headline === undefined && (
            <span class="strong difference">The two runs are the same. </span>
          )}
          {parts !== null && (
            <button type="button" onClick={() => goTo(parts)}>
              They part at {formatTime(parts)}
            </button>
          )}{" "}
          <button type="button" onClick={takeBack}>
            Take it back
          </button>{" "}
          <button type="button" onClick={() => (previousRun.value = null)}>
            Show only the new run
          </button>
        </>
      )}
    </p>
  );
}
