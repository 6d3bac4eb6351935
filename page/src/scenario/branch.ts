/**
 * Builds a branch: a run's scenario with a different action from some time on. The page does this itself, because a
 * page without the simulator saves a branch as a file.
 *
 * Until then, the new run equals the old one. Afterwards, the lab's actions repeat at their original times, so every
 * difference is caused by the change. Later expectations would end at other times, so they become waits.
 */

import type { ExecutedStep, ProcessStatus, Run } from "../run/run.ts";
import { statusAt } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import {
  expandSteps,
  type Json,
  type JsonObject,
  type Scenario,
  type Step,
  scenarioOf,
  substitute,
} from "./scenario.ts";

export interface WhatIfAction {
  /** Text that follows "what if", such as `broker-2 dies`. */
  readonly words: string;
  /** The step to insert; absent if the action only removes a step. */
  readonly step?: Step;
  /** Index in `run.steps` of the step to remove. */
  readonly replaces?: number;
}

/** Prefix of the label of an inserted step: `what if broker-2 dies`. */
export const WHAT_IF_PREFIX = "what if ";

/** Minimum time to run after the change, in microseconds. Fencing a dead broker takes nine seconds. */
const MIN_TIME_AFTER_CHANGE = 15e6;

export interface TimedStep extends ExecutedStep {
  readonly step: Step;
  /** Index in the scenario's top-level step list. */
  readonly index: number;
}

/** Returns the scenario that includes the action, and the time at which the action happens. */
export function createBranch(
  run: Run,
  at: Micros,
  action: WhatIfAction,
): { readonly scenario: Scenario; readonly at: Micros } {
  const scenario = scenarioOf(run.lab);
  const timedSteps = timedStepsOf(run, scenario);
  const last = timedSteps.at(-1)?.to ?? at;
  const replaced = action.replaces === undefined ? undefined : timedSteps[action.replaces];
  let next = replaced === undefined ? timedSteps.findIndex(({ to }) => to > at) : timedSteps.indexOf(replaced);
  if (next < 0) next = timedSteps.length;
  const first: Step[] = [];
  const later = [...timedSteps.slice(next), ...unreachedSteps(run, scenario, last)];
  let when = replaced?.from ?? Math.min(at, last);
  const running = later[0];
  if (replaced !== undefined) {
    later.shift();
  } else if (running !== undefined && running.from < at) {
    if (running.verb === "wait" || running.verb === "expect") {
      // Film times are rounded down, so events shown at `at` have already happened.
      when = at + 1;
      first.push(waitStep(when - running.from));
      later[0] = { ...running, verb: "wait", step: {}, from: when };
    } else {
      // A command cannot be interrupted: insert the action after it.
      when = running.to;
      next++;
      later.shift();
    }
  }
  const mark = { label: `${WHAT_IF_PREFIX}${action.words}` };
  const marked = action.step === undefined ? { wait: "1us", ...mark } : { ...action.step, ...mark };
  const rest = replaySteps(statusesAt(run, when, timedSteps.slice(0, next)), action, replaced, later);
  const steps = [
    ...stepsBefore(scenario, timedSteps, next),
    ...first,
    marked,
    ...padAndMergeWaits(rest, replaced === undefined ? MIN_TIME_AFTER_CHANGE : 0),
  ];
  return { scenario: asWhatIf({ ...scenario, steps }), at: when };
}

/** Returns the scenario that does what a run did until `at`, or until the end of the step that cannot be cut there. */
export function scenarioUntil(run: Run, at: Micros): Scenario {
  const { finally: _, invariants: __, ...scenario } = scenarioOf(run.lab);
  const timedSteps = timedStepsOf(run, scenario);
  let next = timedSteps.findIndex(({ verb, to, held }) => to > at || (!held && verb !== "expect"));
  if (next < 0) next = timedSteps.length;
  const running = timedSteps[next];
  const rest: Step[] = [];
  if (running !== undefined && running.from < at) {
    if (running.verb === "wait" || running.verb === "expect")
      rest.push(waitStep(Math.min(at + 1, running.to) - running.from));
    else if (running.held) next++;
  }
  return { ...scenario, steps: [...stepsBefore(scenario, timedSteps, next), ...rest].map(withOptionalIntercept) };
}

/**
 * Marks a scenario, so that the simulator sets its expectations aside as `--what-if` does. The cluster is restored at the
 * end, since nothing else undoes an added fault.
 */
function asWhatIf(scenario: Scenario): Scenario {
  // A final expectation may use a name from `as`, which the replayed steps no longer bind.
  const { expect: _, ...end } = (scenario.finally ?? {}) as JsonObject;
  return { ...scenario, what_if: true, finally: { ...end, restore: true } };
}

/** Lets an intercept stay unfired, since free play may never cause the request that it waits for. */
function withOptionalIntercept(step: Step): Step {
  return "intercept" in step ? { ...step, intercept: { ...(step.intercept as JsonObject), optional: true } } : step;
}

/** Returns the steps that were not reached because an earlier one failed. */
function unreachedSteps(run: Run, scenario: Scenario, end: Micros): TimedStep[] {
  const rest = expandSteps(scenario.steps).slice(run.steps.length);
  return rest.map(({ step, index }) => {
    // `wait` comes last because it can also be an option of a `stop` step.
    const verb =
      [...Object.keys(REQUIRED_STATUS), "expect", "show", "command", "wait"].find((verb) => verb in step) ?? "";
    const to = end + (verb === "wait" ? waitDuration(step) : 0);
    return { step, index, verb, from: end, to, held: false, targets: targetsOf(step) };
  });
}

/** Pairs each executed step with its definition. */
export function timedStepsOf(run: Run, scenario: Scenario): TimedStep[] {
  // An experiment leaves steps out, and the film has no result for them.
  const steps = expandSteps(scenario.steps).filter((_, place) => run.film.steps?.[place]?.held !== null);
  return run.steps.slice(0, steps.length).map((executed, index) => ({ ...executed, ...steps[index] }));
}

/** Returns the descriptions of all inserted what-if steps, such as `broker-2 dies`. */
export function whatIfLabels({ steps }: Scenario): string[] {
  const labels = steps.flatMap(({ label }) => (typeof label === "string" ? [label] : []));
  return labels.filter((label) => label.startsWith(WHAT_IF_PREFIX)).map((label) => label.slice(WHAT_IF_PREFIX.length));
}

/** Returns the scenario's steps before `next`. An unfinished `repeat` is expanded to its executed steps. */
function stepsBefore({ steps }: Scenario, timedSteps: readonly TimedStep[], next: number): Step[] {
  // A what-if has given up on such an expectation sooner than its `within` says.
  const isUnmet = ({ verb, held, from, to }: TimedStep) => verb === "expect" && !held && from < to;
  const past = timedSteps.slice(0, next);
  return [...new Set(past.map(({ index }) => index))].flatMap((index) => {
    const executed = past.filter((timed) => timed.index === index);
    if (index !== timedSteps[next]?.index && !executed.some(isUnmet)) return [steps[index]];
    return executed.map((timed) => (isUnmet(timed) ? waitStep(timed.to - timed.from) : timed.step));
  });
}

/** Returns each process's status after the given steps, ignoring later steps at the same instant. */
function statusesAt(run: Run, at: Micros, finished: readonly TimedStep[]): Map<string, ProcessStatus> {
  const statuses = new Map<string, ProcessStatus>(
    [...run.nodes, ...run.clients].map((process) => [process.name, statusAt(process, at - 1)]),
  );
  for (const { verb, from, targets } of finished) if (from >= at - 1) updateStatuses(statuses, { [verb]: "" }, targets);
  return statuses;
}

/** Replays the remaining steps at their original times, as far as they still apply. */
function replaySteps(
  statuses: Map<string, ProcessStatus>,
  action: WhatIfAction,
  replaced: TimedStep | undefined,
  timedSteps: readonly TimedStep[],
): Step[] {
  if (action.step !== undefined) updateStatuses(statuses, action.step, targetsOf(action.step));
  const [victim, other] = [replaced?.targets[0], action.step === undefined ? undefined : targetsOf(action.step)[0]];
  const steps: Step[] = [];
  // Names bound with `as` keep their original values.
  const bindings = new Map<string, string>();
  for (const timed of timedSteps) {
    let step: Json = timed.step;
    for (const [name, value] of bindings) step = substitute(step, name, value);
    if (typeof timed.step.as === "string" && timed.targets.length > 0) bindings.set(timed.step.as, timed.targets[0]);
    // Redirect later steps, such as the restart, to the substitute target.
    const targets = timed.targets.map((name) => (victim !== undefined && name === victim ? (other ?? name) : name));
    const { as: _, ask: __, ...rest } = step as JsonObject;
    // An intercept keeps its name, which a later `release` needs.
    const named = "intercept" in rest && timed.step.as !== undefined ? { ...rest, as: timed.step.as } : rest;
    const replayed = adaptStep(timed.verb, named, targets, statuses);
    if (replayed !== null) steps.push(replayed);
    const duration = timed.to - timed.from;
    if (duration > 0 && (replayed === null || timed.verb === "command")) steps.push(waitStep(duration));
  }
  return steps;
}

/** Adapts a step for replay. Returns null if it no longer has any effect. */
function adaptStep(
  verb: string,
  step: Step,
  targets: readonly string[],
  statuses: Map<string, ProcessStatus>,
): Step | null {
  // The words of a stop describe the original run, as an expectation does.
  if (verb === "wait" || verb === "expect" || verb === "show") return null;
  if (verb === "send") return ["dead", "stopped"].includes(statuses.get(targets[0]) ?? "runs") ? null : step;
  if (verb === "command") {
    const { command, stdin, stdin_open, files, background } = step;
    if (READ_ONLY.test(String(command))) return null;
    const given = Object.entries({ stdin, stdin_open, files }).filter(([, value]) => value !== undefined);
    // Run it in the background, so that a failure does not end the lab.
    return { command, ...Object.fromEntries(given), background: background ?? "lab-command" };
  }
  if (!(verb in REQUIRED_STATUS)) return step;
  const applicable = targets.filter((name) => REQUIRED_STATUS[verb].includes(statuses.get(name) ?? "runs"));
  if (applicable.length === 0) return null;
  updateStatuses(statuses, { [verb]: "" }, applicable);
  return { ...step, [verb]: applicable.length === 1 ? applicable[0] : applicable };
}

/** Matches read-only commands. */
const READ_ONLY = /--(describe|list|verify|status|dry-run|version)\b|kafka-(dump-log|get-offsets|log-dirs|broker-api)/;

/** Statuses that each verb requires of its target. */
const REQUIRED_STATUS: Readonly<Record<string, readonly ProcessStatus[]>> = {
  kill: ["runs", "paused"],
  stop: ["runs"],
  power_off: ["runs", "paused"],
  pause: ["runs"],
  resume: ["paused"],
  start: ["dead", "stopped"],
  wipe: ["dead", "stopped"],
};
const RESULTING_STATUS: Readonly<Record<string, ProcessStatus>> = {
  kill: "dead",
  stop: "stopped",
  power_off: "dead",
  pause: "paused",
  resume: "runs",
  start: "runs",
};

function updateStatuses(statuses: Map<string, ProcessStatus>, step: Step, targets: readonly string[]): void {
  for (const verb of Object.keys(step))
    for (const name of targets) if (verb in RESULTING_STATUS) statuses.set(name, RESULTING_STATUS[verb]);
}

function targetsOf(step: Step): string[] {
  const verb = Object.keys(step).find((key) => key in REQUIRED_STATUS);
  return verb === undefined ? [] : [step[verb]].flat().filter((name): name is string => typeof name === "string");
}

/** Merges adjacent waits, and pads the steps to `min` before the lab stops its clients. */
function padAndMergeWaits(steps: readonly Step[], min: Micros): Step[] {
  const total = steps.reduce((sum, step) => sum + waitDuration(step), 0);
  const closing = steps.findLastIndex((step) => !("stop" in step) && waitDuration(step) === 0) + 1;
  const missing = total < min ? [waitStep(min - total)] : [];
  const joined: Step[] = [];
  for (const step of [...steps.slice(0, closing), ...missing, ...steps.slice(closing)]) {
    const last = joined.at(-1);
    if (last !== undefined && waitDuration(last) > 0 && waitDuration(step) > 0) {
      joined[joined.length - 1] = waitStep(waitDuration(last) + waitDuration(step));
    } else joined.push(step);
  }
  return joined;
}

function waitStep(time: Micros): Step {
  return { wait: time % 1e6 === 0 ? `${time / 1e6}s` : time % 1000 === 0 ? `${time / 1000}ms` : `${time}us` };
}

/** Returns the duration of a wait in the format of `waitStep`, or 0 for any other step. */
function waitDuration({ wait }: Step): Micros {
  const [, number, unit] = /^(\d+)(s|ms|us)$/.exec(String(wait)) ?? [];
  return number === undefined ? 0 : Number(number) * { s: 1e6, ms: 1e3, us: 1 }[unit as "s" | "ms" | "us"];
}
