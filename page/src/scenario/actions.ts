/** The what-if actions available for a process at a given time. */

import type { Act } from "../cluster/state.ts";
import { formatTime } from "../run/format.ts";
import type { Process, Run } from "../run/run.ts";
import { statusAt } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import type { WhatIfAction } from "./branch.ts";
import type { Step } from "./scenario.ts";

/** An action and its button label, which follows the process name. */
export interface Choice extends WhatIfAction {
  readonly word: string;
}

/** Wording for redirecting or removing each kind of fault. */
const FAULT_WORDING: Readonly<Record<string, { readonly does: string; readonly not: string }>> = {
  kill: { does: "dies", not: "does not die" },
  stop: { does: "is stopped", not: "is not stopped" },
  power_off: { does: "loses power", not: "keeps its power" },
  pause: { does: "freezes", not: "does not freeze" },
};

export function choicesFor(run: Run, at: Micros, name: string): Choice[] {
  const process = [...run.nodes, ...run.clients].find((process) => process.name === name);
  if (process === undefined) return [];
  const choice = (act: Act): Choice => {
    const action = actionOf(act);
    return { ...action, word: action.words.slice(name.length + 1) };
  };
  const choices = (...kinds: Exclude<Act["kind"], "cut">[]) => kinds.map((kind) => choice({ kind, target: name }));
  const replacements = replacementChoices(run, at, process);
  // A step in progress completes first: a process that is being stopped counts as stopped.
  const busy = run.steps.find(({ verb, from, to }) => from < at && at < to && verb !== "wait" && verb !== "expect");
  switch (statusAt(process, busy?.to ?? at)) {
    case "dead":
    case "stopped":
      return [...choices("start"), ...replacements];
    case "paused":
      return [...choices("resume", "kill"), ...replacements];
    default:
  }
  // Limit the menu in large clusters; other cuts can be added by editing the scenario.
  const others = run.nodes.filter((node) => node !== process).slice(0, 8);
  return [
    ...choices("kill", "stop"),
    ...(process.id === null ? [] : choices("power_loss")),
    ...choices("pause"),
    ...replacements,
    ...choices("isolate"),
    ...others.map((node) => choice({ kind: "cut", target: name, other: node.name })),
  ];
}

/** Returns what a click in the cluster view does in a branch. */
export function actionOf(act: Act): WhatIfAction {
  const { target } = act;
  const between = [[target], act.kind === "cut" ? [act.other] : ["rest"]];
  const actions: Record<Act["kind"], readonly [string, Step]> = {
    kill: ["dies", { kill: target }],
    stop: ["is stopped in order", { stop: target }],
    power_loss: ["loses power", { power_off: target }],
    pause: ["freezes", { pause: target }],
    resume: ["goes on", { resume: target }],
    start: ["starts again", { start: target }],
    isolate: ["hears from nobody", { cut: { between } }],
    cut: [`is cut off from ${between[1][0]}`, { cut: { between } }],
    heal: ["is connected again", { heal: { between } }],
  };
  const [word, step] = actions[act.kind];
  return { words: `${target} ${word}`, step };
}

/** Offers to redirect the lab's latest fault to this process, or to remove it if it hit this process. */
function replacementChoices(run: Run, at: Micros, process: Process): Choice[] {
  const index = run.steps.findLastIndex(
    ({ verb, from, targets }) => from <= at && verb in FAULT_WORDING && targets.length === 1,
  );
  const fault = run.steps[index];
  if (fault === undefined) return [];
  const [victim] = fault.targets;
  const { does, not } = FAULT_WORDING[fault.verb];
  if (victim === process.name) {
    return [{ word: `${not} at ${formatTime(fault.from)}`, words: `${victim} ${not}`, replaces: index }];
  }
  if (kindOf(run, victim) !== kindOf(run, process.name)) return [];
  const word = `${does} instead of ${victim} at ${formatTime(fault.from)}`;
  const words = `${process.name} ${does} instead of ${victim}`;
  return [{ word, words, step: { [fault.verb]: process.name }, replaces: index }];
}

/** Returns the kind of a process. A fault can only be redirected to a process of the same kind. */
function kindOf(run: Run, name: string): string {
  const client = run.clients.find((client) => client.name === name);
  return client?.kind ?? name.replace(/-\d+$/, "");
}
