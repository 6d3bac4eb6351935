/** Finds the time at which two runs diverge. */

import type { Run } from "./run.ts";
import type { Micros } from "./spans.ts";

/** Fact kinds that come from the scenario itself and say nothing about the cluster. */
const SCENARIO_KINDS = ["step", "note", "section", "output"];
/** Tolerance in microseconds: one more byte in a frame slightly shifts all later events. */
const TOLERANCE = 20_000;

/** Returns the first time at which the timelines differ, or null if they match. */
export function firstDifference(left: Run, right: Run): Micros | null {
  const clusterFacts = (run: Run) =>
    run.facts.filter(({ kind, text }) => text !== "" && !SCENARIO_KINDS.includes(kind));
  const [leftFacts, rightFacts] = [clusterFacts(left), clusterFacts(right)];
  for (let index = 0; index < Math.max(leftFacts.length, rightFacts.length); index++) {
    const [a, b] = [leftFacts[index], rightFacts[index]];
    if (a === undefined || b === undefined) return (a ?? b).at;
    if (Math.abs(a.at - b.at) > TOLERANCE || a.who !== b.who || a.text !== b.text) return Math.min(a.at, b.at);
  }
  return null;
}
