/** Selects the findings that belong to a time. The report has worded and ordered them. */

import type { Finding, Run } from "./run.ts";
import type { Micros } from "./spans.ts";
import { SETTLING_TIME } from "./subject.ts";

/** True for a finding that has kept the run from passing. */
export const isGrave = ({ severity }: Finding) => severity === "error" || severity === "undecided";

/**
 * Returns the findings of a time, the latest first. An outage passes, and any other finding stays.
 * The end of the run has all of them, in the order of the report.
 */
export function findingsAt(run: Run, at: Micros): readonly Finding[] {
  if (at >= run.end) return run.findings;
  const applies = (finding: Finding) =>
    finding.severity === "outage"
      ? outagesOf(run, finding).some(({ from, to }) => from <= at && at <= to)
      : finding.at <= at;
  return run.findings.filter(applies).sort((a, b) => b.at - a.at);
}

/** Adds a stop of the arrow keys for each finding, unless a stop shows it already. */
export function withFindings(run: Run, stops: readonly Micros[]): Micros[] {
  const isShown = (finding: Finding) => {
    const until = outagesOf(run, finding).at(0)?.to ?? finding.at + SETTLING_TIME;
    return !isGrave(finding) && stops.some((stop) => finding.at <= stop && stop <= until);
  };
  const added = run.findings.flatMap((finding) => (isShown(finding) ? [] : finding.at));
  return [...new Set([...stops, ...added])].sort((a, b) => a - b);
}

function outagesOf({ film }: Run, { outages }: Finding) {
  return outages.flatMap((index) => film.outages?.[index] ?? []);
}
