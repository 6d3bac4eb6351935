/** What a run was asked for: its request, and the words for its changes. The simulator applies and compares them. */

import { nodesOf } from "../run/kafka.ts";
import type { Run } from "../run/run.ts";
import type { Request } from "../runner/runner.ts";
import { whatIfLabels } from "./branch.ts";
import { formatScenario } from "./format.ts";
import { expandSteps, type Scenario, scenarioOf } from "./scenario.ts";
import { switchesOf } from "./switches.ts";

/** The keys in which a branch differs from its source. */
const BRANCH_KEYS = ["steps", "finally", "what_if"];

/** Returns the arguments of `--what-if`, of which most runs have none. */
export const changesOf = ({ film }: Run) => film.what_if?.changes ?? [];

/** Returns the request that repeats a run. */
export function requestOf(run: Run): Request {
  const { name, text, seed, variant, settings } = run.lab;
  const changes = changesOf(run);
  // A film lists the changes after the original's own overrides.
  const set = changes.length === 0 ? settings : settings.slice(0, settings.lastIndexOf(changes[0]));
  return { name, text, seed, set, what_if: changes, ...(variant === null ? {} : { variant }) };
}

export function isSameRequest(one: Request, other: Request): boolean {
  const [left, right] = [one, other].map(({ name, text, seed, variant, set, what_if = [] }) =>
    JSON.stringify([name, text, seed, variant, set, what_if]),
  );
  return left === right;
}

/** Returns the request for the original of a run with further changes, which replace earlier ones of the same key. */
export function withChanges(run: Run, changes: readonly string[]): Request {
  const keys = changes.map((change) => change.split("=")[0]);
  const kept = changesOf(run).filter((change) => !keys.includes(change.split("=")[0]));
  return { ...requestOf(run), what_if: [...kept, ...changes] };
}

/** Returns the request for a branch of a run. Only a what-if repeats the faults that `chaos` has drawn. */
export function branchRequest(run: Run, branch: Scenario): Request {
  if (expandSteps(branch.steps).some(({ step }) => "chaos" in step)) {
    const changes = BRANCH_KEYS.map((key) => `/${key}=${JSON.stringify(branch[key])}`);
    return withChanges(run, changes);
  }
  return { name: run.lab.name, seed: run.lab.seed, set: [], text: formatScenario(branch) };
}

/** Returns the texts that follow "what if", such as `acks=all` and `broker-2 dies`. */
export function describeChanges(run: Run): string[] {
  const settings = changesOf(run).filter((change) => !BRANCH_KEYS.some((key) => change.startsWith(`/${key}=`)));
  const names = settings.map((change) => change.replace(/^[^=]*\/config\//, ""));
  return [...new Set([...whatIfLabels(scenarioOf(run.lab)), ...names])];
}

/** Returns what sets a run apart from the other, such as `acks=all` or `seed 8`. */
export function labelOf(run: Run, other: Run): string {
  const others = traitsOf(other);
  const own = traitsOf(run).filter((trait) => !others.includes(trait));
  return [...new Set(own)].join(", ");
}

function traitsOf(run: Run): string[] {
  const { variant, seed } = run.lab;
  return [
    nodesOf(run),
    ...(variant === null ? [] : [`variant ${variant}`]),
    ...switchesOf(scenarioOf(run.lab)).flatMap(({ key, value }) => (value === null ? [] : [`${key}=${value}`])),
    ...describeChanges(run),
    ...requestOf(run).set,
    `seed ${seed}`,
  ];
}
