/** Controls for branching: insert an action at the playhead and compare the resulting run with this one. */

import { signal } from "@preact/signals";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { formatClock } from "../run/format.ts";
import type { Run } from "../run/run.ts";
import { choicesFor } from "../scenario/actions.ts";
import { createBranch, timedStepsOf, WHAT_IF_PREFIX, type WhatIfAction, whatIfLabels } from "../scenario/branch.ts";
import { formatScenario } from "../scenario/format.ts";
import { scenarioOf } from "../scenario/scenario.ts";
import { editorOpen } from "./editor.tsx";
import { branching, rerun, runner, running } from "./rerun.ts";
import { RunError } from "./run-error.tsx";
import { run as currentRun, goTo, previousRun, show, time } from "./state.ts";

/** The process whose menu is open, or `COMMAND`. */
const chosen = signal<string | null>(null);
const COMMAND = "a command";

async function branch(run: Run, action: WhatIfAction): Promise<void> {
  const simulator = runner.value;
  if (simulator === null) return;
  const { name, seed } = run.lab;
  const { scenario, at } = createBranch(run, time.value, action);
  const request = { name, seed, set: [] };
  await rerun(simulator, { ...request, text: formatScenario(scenario) }, at);
  if (currentRun.value !== run) chosen.value = null;
  if (action.step?.command === undefined || currentRun.value === run) return;
  const exit = /exited with (\d+), expected 0/.exec(currentRun.value?.why ?? "")?.[1];
  if (exit === undefined) return goToOutput(currentRun.value, action.words);
  // A failing command is a valid result: rerun with its exit code as the expected one.
  const expectingFailure = { ...action, step: { ...action.step, exit: Number(exit) } };
  show(run);
  await rerun(simulator, { ...request, text: formatScenario(createBranch(run, at, expectingFailure).scenario) }, at);
  goToOutput(currentRun.value, action.words);
}

/** Moves the playhead to the end of the inserted command, where its output is visible. */
function goToOutput(run: Run | null, words: string): void {
  if (run === null) return;
  const timed = timedStepsOf(run, scenarioOf(run.lab)).find(({ step }) => step.label === `${WHAT_IF_PREFIX}${words}`);
  if (timed?.verb === "command") goTo(timed.to);
}

export function WhatIf({ run }: { run: Run }) {
  const menu = useRef<HTMLDivElement>(null);
  const name = chosen.value;
  // A layout effect, so that focus moves before the next keystroke; a normal effect would lose typed input.
  useLayoutEffect(() => {
    if (name === null) return;
    menu.current?.querySelector<HTMLElement>("button, input")?.focus();
    // Warm up the simulator while the user chooses.
    runner.peek()?.scenarios();
  }, [name]);
  useEffect(() => {
    const onClick = ({ target }: MouseEvent) => {
      const who = target instanceof Element ? target.closest("[data-who]")?.getAttribute("data-who") : null;
      if (who !== null && who !== undefined) chosen.value = who;
    };
    document.addEventListener("click", onClick);
    return () => document.removeEventListener("click", onClick);
  }, []);
  if (runner.value === null) return null;
  const names = [...run.nodes, ...run.clients].map(({ name }) => name);
  return (
    <section class="what-if" aria-label="What if">
      <h2>At {formatClock(time.value)}, what if …</h2>
      <div class="targets">
        {[...names, COMMAND].map((other) => (
          <button
            type="button"
            key={other}
            aria-expanded={name === other}
            onClick={() => (chosen.value = name === other ? null : other)}
          >
            {other}
          </button>
        ))}
      </div>
      {name !== null && (
        <div class="process-actions" ref={menu}>
          {name === COMMAND ? <Command run={run} /> : <Actions run={run} name={name} />}
        </div>
      )}
      {running.value && (
        <p role="status">
          The cluster runs …{" "}
          <button type="button" onClick={() => runner.value?.stop()}>
            stop
          </button>
        </p>
      )}
      <div role="alert">{(branching.value || !editorOpen.value) && <RunError />}</div>
    </section>
  );
}

function Actions({ run, name }: { run: Run; name: string }) {
  return (
    <>
      <strong>{name}</strong>
      {choicesFor(run, time.value, name).map((choice) => (
        <button type="button" key={choice.word} disabled={running.value} onClick={() => branch(run, choice)}>
          {choice.word}
        </button>
      ))}
    </>
  );
}

/** Form for running a command line. Its output appears beneath the picture. */
function Command({ run }: { run: Run }) {
  const start = (event: SubmitEvent) => {
    event.preventDefault();
    const line = String(new FormData(event.currentTarget as HTMLFormElement).get("line")).trim();
    if (line !== "") branch(run, { words: `somebody runs ${line.split(" ")[0]}`, step: { command: line } });
  };
  return (
    <form onSubmit={start}>
      <label>
        Somebody types
        <input
          name="line"
          spellcheck={false}
          autocomplete="off"
          placeholder={`kafka-topics --bootstrap-server ${firstServer(run)} --describe`}
        />
      </label>
      <button type="submit" disabled={running.value}>
        Run it
      </button>
    </form>
  );
}

function firstServer({ nodes }: Run): string {
  return `${nodes[0]?.cluster || "broker-1"}:9092`;
}

/** Banner above the headline that lists this run's what-if changes. */
export function WhatIfBanner({ run }: { run: Run }) {
  const marks = whatIfLabels(scenarioOf(run.lab));
  const last = previousRun.value;
  const line = useRef<HTMLParagraphElement>(null);
  useLayoutEffect(() => {
    // The pressed button no longer exists, so give keyboard users a new focus position.
    if (previousRun.peek() !== null) line.current?.focus({ preventScroll: true });
  }, [run]);
  if (marks.length === 0) return null;
  return (
    <p class="changed" tabIndex={-1} ref={line}>
      What if {marks.join(", and ")}?{" "}
      {last !== null && (
        <button
          type="button"
          onClick={() => {
            previousRun.value = null;
            show(last, { at: time.value, subject: null });
          }}
        >
          take it back
        </button>
      )}
    </p>
  );
}
