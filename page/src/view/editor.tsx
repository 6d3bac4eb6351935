/** Scenario editor. The edited run appears beside the previous one. */

import { signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { isSession } from "../play/session.ts";
import type { Run } from "../run/run.ts";
import { type BuiltInScenario, type Runner, titleOf } from "../runner/runner.ts";
import { rerun, runError, runner, running } from "./rerun.ts";
import { save } from "./save.ts";
import { OpenFile } from "./shared-run.tsx";
import { time } from "./state.ts";
import { insertStep } from "./steps.ts";
import { SessionAsRun } from "./what-if.tsx";

const scenarios = signal<readonly BuiltInScenario[]>([]);

export function Editor({ run }: { run: Run }) {
  const simulator = runner.value;
  if (simulator === null) return null;
  return isSession(run) ? <SessionAsRun run={run} /> : <EditorForm key={run.digest} run={run} simulator={simulator} />;
}

/** The fields of the form. */
interface Draft {
  readonly name: string;
  readonly seed: string;
  readonly set: string;
  readonly text: string;
}

/** The edits that have not run yet. They are kept here, because the form exists only while its tab is open. */
const drafts = new WeakMap<Run, Draft>();

function draftOf(run: Run): Draft {
  const { name, seed, settings, text } = run.lab;
  return drafts.get(run) ?? { name, seed, set: settings.join("\n"), text };
}

function EditorForm({ run, simulator }: { run: Run; simulator: Runner }) {
  const textArea = useRef<HTMLTextAreaElement>(null);
  const [, redraw] = useState<Draft>();
  const draft = draftOf(run);
  useEffect(() => {
    simulator.scenarios().then((all) => (scenarios.value = all));
  }, [simulator]);

  const edit = (change: Partial<Draft>) => {
    const edited = { ...draftOf(run), ...change };
    drafts.set(run, edited);
    redraw(edited);
  };
  const bound = (name: keyof Draft) => ({
    name,
    value: draft[name],
    onInput: (event: Event) => edit({ [name]: (event.currentTarget as HTMLInputElement).value }),
  });

  const start = async (event: Event) => {
    event.preventDefault();
    const lines = draft.set.split("\n").map((line) => line.trim());
    const result = await rerun(simulator, {
      ...draft,
      set: lines.filter((line) => line !== ""),
      ...(draft.name === run.lab.name && run.lab.variant !== null ? { variant: run.lab.variant } : {}),
    });
    if (result !== null) drafts.delete(run);
    else if (textArea.current !== null) moveCursorToError(textArea.current);
  };

  return (
    <form class="editor" onSubmit={start}>
      <LabSelect run={run} chosen={draft.name} choose={({ name, text }) => edit({ name, text })} />
      <label>
        Seed
        <input {...bound("seed")} inputMode="numeric" pattern="[0-9]+" required />
      </label>
      <label class="wide">
        <span>
          Other values, one a line, such as <code>/topics/0/config/min.insync.replicas=3</code>
        </span>
        <textarea {...bound("set")} rows={2} spellcheck={false} />
      </label>
      <label class="wide">
        Scenario
        <textarea {...bound("text")} ref={textArea} rows={16} spellcheck={false} />
      </label>
      <FaultForm run={run} add={(step) => edit({ text: insertStep(draft.text, stepAt(run), step) })} />
      <div class="wide actions">
        <button type="submit" class="main" disabled={running.value}>
          {running.value ? "It runs …" : "Run it"}
        </button>
        <button type="button" onClick={() => save(`${draft.name}.json`, "application/json", draft.text)}>
          Save the scenario
        </button>
        <OpenFile />
      </div>
    </form>
  );
}

interface LabSelectProps {
  readonly run: Run;
  readonly chosen: string;
  choose(scenario: Pick<Draft, "name" | "text">): void;
}

function LabSelect({ run, chosen, choose }: LabSelectProps) {
  const all = scenarios.value;
  const folders = [...new Set(all.map(({ folder }) => folder))];
  return (
    <label>
      Lab
      <select
        name="lab"
        value={chosen}
        onChange={(event) => choose(all.find(({ name }) => name === event.currentTarget.value) ?? run.lab)}
      >
        {!all.some(({ name }) => name === run.lab.name) && <option value={run.lab.name}>{run.lab.title}</option>}
        {folders.map((folder) => (
          <optgroup key={folder} label={folder}>
            {all
              .filter((scenario) => scenario.folder === folder)
              .map((scenario) => (
                <option key={scenario.name} value={scenario.name}>
                  {scenario.name}: {titleOf(scenario)}
                </option>
              ))}
          </optgroup>
        ))}
      </select>
    </label>
  );
}

/** Verbs offered by the fault form. */
const FAULTS = ["kill", "power_off", "pause", "resume", "stop", "start"];

/** Form that inserts a fault step into the scenario's text. */
function FaultForm({ run, add }: { run: Run; add: (step: Record<string, string>) => void }) {
  const [verb, setVerb] = useState(FAULTS[0]);
  const [node, setNode] = useState(run.nodes[0]?.name ?? "");
  const processes = [...run.nodes, ...run.clients].map(({ name }) => name);
  return (
    <fieldset class="wide">
      <legend>What if …? After step {stepAt(run)}, which runs at this moment:</legend>
      <select aria-label="What happens" value={verb} onChange={(event) => setVerb(event.currentTarget.value)}>
        {FAULTS.map((fault) => (
          <option key={fault}>{fault}</option>
        ))}
      </select>{" "}
      <select aria-label="To whom" value={node} onChange={(event) => setNode(event.currentTarget.value)}>
        {processes.map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>{" "}
      <button type="button" onClick={() => add({ [verb]: node })}>
        Add this step
      </button>
    </fieldset>
  );
}

/** Returns the index of the step that is executing at the playhead. */
function stepAt(run: Run): number {
  const step = run.facts.findLast(({ kind, at, who }) => kind === "step" && at <= time.value && /^step \d+$/.test(who));
  return Number(step?.who.slice(5) ?? 0);
}

/** Moves the cursor to the location of a scenario error. */
function moveCursorToError(text: HTMLTextAreaElement): void {
  const outcome = runError.peek();
  if (outcome?.kind !== "refused" || outcome.error.line === undefined) return;
  const before = text.value.split("\n").slice(0, outcome.error.line - 1);
  const at = before.reduce((sum, line) => sum + line.length + 1, 0) + (outcome.error.column ?? 1) - 1;
  text.focus();
  text.setSelectionRange(at, at);
}
