/** The variants of a lab and the five switches: each runs the lab again with one click. */

import type { Run } from "../run/run.ts";
import { changesOf, isSameRequest, requestOf, withChanges } from "../scenario/changes.ts";
import { isJsonObject, readScenario, scenarioOf } from "../scenario/scenario.ts";
import { switchChanges, switchesOf } from "../scenario/switches.ts";
import { change, earlierRuns, returnTo, running } from "./rerun.ts";
import { previousRun } from "./state.ts";

export function Variants({ run }: { run: Run }) {
  const { name, text, seed, set } = requestOf(earlierRuns(run).at(-1) ?? run);
  const { variants } = readScenario(text);
  if (!isJsonObject(variants) || Object.keys(variants).length === 0) return null;
  const isShown = (variant: string | null) =>
    run.lab.text === text && run.lab.variant === variant && changesOf(run).length === 0;
  const aboutOf = (variant: string | null) => {
    const definition = variant === null ? null : variants[variant];
    return isJsonObject(definition) && typeof definition.about === "string" ? definition.about : undefined;
  };
  return (
    <fieldset>
      <legend>Variant</legend>
      {[null, ...Object.keys(variants)].map((variant) => (
        <Option
          key={variant ?? ""}
          label={variant ?? "none"}
          title={aboutOf(variant)}
          isChosen={isShown(variant)}
          choose={() => change(run, { name, text, seed, set, ...(variant === null ? {} : { variant }) })}
        />
      ))}
    </fieldset>
  );
}

export function Switches({ run }: { run: Run }) {
  const choose = (key: string, value: string) => {
    const current = switchesOf(scenarioOf(run.lab)).find((one) => one.key === key)?.value ?? "";
    const switched = (from: Run, to: string) => withChanges(from, switchChanges(scenarioOf(from.lab), key, to));
    const hasValue = ({ lab }: Run) => switchChanges(scenarioOf(lab), key, value).length === 0;
    const hasLedHere = (from: Run) => isSameRequest(switched(from, current), requestOf(run));

    // Switching back returns to an earlier run, which may be the lab with its notes and questions.
    const candidates = [...earlierRuns(run), previousRun.value];
    const earlier = candidates.find((from) => from !== null && hasValue(from) && hasLedHere(from));
    if (earlier) returnTo(earlier);
    else change(run, switched(run, value));
  };
  return (
    <>
      {switchesOf(scenarioOf(run.lab)).map(({ key, values, value: current }) => (
        <fieldset key={key}>
          <legend>{key}</legend>
          {values.map((value) => (
            <Option key={value} label={value} isChosen={value === current} choose={() => choose(key, value)} />
          ))}
        </fieldset>
      ))}
    </>
  );
}

interface OptionProps {
  readonly label: string;
  readonly title?: string;
  readonly isChosen: boolean;
  readonly choose: () => void;
}

/** It is never `disabled`, since that would take the focus away. */
function Option({ label, title, isChosen, choose }: OptionProps) {
  return (
    <button type="button" title={title} aria-pressed={isChosen} onClick={() => isChosen || running.value || choose()}>
      {label}
    </button>
  );
}
