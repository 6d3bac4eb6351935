/** Selects the findings that belong to a time. The report has worded and ordered them. */

import type { Finding, Run } from "./run.ts";
import type { Micros } from "./spans.ts";
import { SETTLING_TIME } from "./subject.ts";

/** True for a finding that has kept the run from passing. */
export const isGrave = ({ severity }: Finding) => severity === "error" || severity === "undecided";

/** An outage begins with the first message after its fault. Shown this much earlier, it is there at the fault's stop. */
const OUTAGE_LEAD = 250_000;

/** Returns the findings of a time, the latest first. The end of the run has all of them, in the order of the report. */
export function findingsAt(run: Run, at: Micros): readonly Finding[] {
  if (at >= run.end) return run.findings;
  return run.findings.filter((finding) => appliesAt(run, finding, at)).sort((a, b) => b.at - a.at);
}

/** An outage passes, and any other finding stays. */
function appliesAt({ film }: Run, finding: Finding, at: Micros): boolean {
  if (finding.severity !== "outage") return finding.at <= at;
  const outages = finding.outages.flatMap((index) => film.outages?.[index] ?? []);
  return outages.some(({ from, to }) => from - OUTAGE_LEAD <= at && at <= to);
}

/** Adds a stop of the arrow keys for each finding. Unless the finding is grave, a stop close to it will do. */
export function withFindings(run: Run, stops: readonly Micros[]): Micros[] {
  const hasStop = (finding: Finding) =>
    stops.some((stop) => Math.abs(stop - finding.at) <= SETTLING_TIME && appliesAt(run, finding, stop));
  const added = run.findings.filter((finding) => isGrave(finding) || !hasStop(finding)).map(({ at }) => at);
  return [...new Set([...stops, ...added])].sort((a, b) => a - b);
}
