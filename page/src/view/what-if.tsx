/** The tab "What if": variants, switches, and an action at the playhead. Each gives a run to compare with this one. */

import { signal } from "@preact/signals";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { finished, isSession } from "../play/session.ts";
import { formatClock } from "../run/format.ts";
import type { Run } from "../run/run.ts";
import { choicesFor } from "../scenario/actions.ts";
import type { WhatIfAction } from "../scenario/branch.ts";
import { ComparisonTable } from "./compare.tsx";
import { branch, rerun, runner, running } from "./rerun.ts";
import { showTab } from "./side-pane.tsx";
import { time } from "./state.ts";
import { Switches, Variants } from "./what-if-switches.tsx";

/** The process whose actions are listed. */
const chosen = signal<string | null>(null);

/** Lets a click on a name in the time line list the actions of that process. */
export function listenToNames(): void {
  document.addEventListener("click", ({ target }) => {
    const who = target instanceof Element ? target.closest(".timeline [data-who]")?.getAttribute("data-who") : null;
    if (who === null || who === undefined || runner.value === null) return;
    chosen.value = who;
    showTab("what-if");
  });
}

export function WhatIf({ run }: { run: Run }) {
  // Warm up the simulator while the user chooses.
  useEffect(() => void runner.peek()?.scenarios(), []);
  return (
    <section class="stack what-if" aria-label="What if">
      {isSession(run) ? (
        <SessionAsRun run={run} />
      ) : (
        <>
          <div class="switches">
            <Variants run={run} />
            <Switches run={run} />
          </div>
          <Actions run={run} onChoose={(action) => branch(run, action)} />
          <ComparisonTable run={run} />
        </>
      )}
    </section>
  );
}

/** Stands in for what needs the steps of a finished run. */
export function SessionAsRun({ run }: { run: Run }) {
  const open = async () => {
    const [simulator, lab] = [runner.value, (await finished(run))?.lab];
    if (simulator === null || lab === undefined) return;
    await rerun(simulator, { name: lab.name, text: lab.text, seed: lab.seed, set: [] }, time.value);
  };
  return (
    <div class="stack">
      <p>In free play, click a broker or a client in the picture to break it.</p>
      <p>To change an earlier step and compare, or to see single requests, run the session as a scenario.</p>
      <div>
        <button type="button" onClick={open}>
          Run it as a scenario
        </button>
      </div>
    </div>
  );
}

export function Actions({ run, onChoose }: { run: Run; onChoose: (action: WhatIfAction) => void }) {
  const menu = useRef<HTMLDivElement>(null);
  const names = [...run.nodes, ...run.clients].map(({ name }) => name);
  const name = names.find((name) => name === chosen.value);
  // A layout effect, so that focus moves before the next keystroke.
  useLayoutEffect(() => menu.current?.querySelector("button")?.focus(), [name]);
  return (
    <>
      <h2>At {formatClock(time.value)}, what if …</h2>
      <div class="row">
        {names.map((other) => (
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
      {name !== undefined && (
        <div class="row" ref={menu}>
          <strong>{name}</strong>
          {choicesFor(run, time.value, name).map((choice) => (
            <button
              type="button"
              key={choice.word}
              disabled={running.value}
              onClick={() => {
                chosen.value = null;
                onChoose(choice);
              }}
            >
              {choice.word}
            </button>
          ))}
        </div>
      )}
    </>
  );
}
