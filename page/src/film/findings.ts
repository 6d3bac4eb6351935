/** The findings of a film, which are those of `run --json`. `docs/reference/json.md` describes them. */

import type { Finding, Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import type { Film } from "./format.ts";
import { describeChange } from "./story.ts";

export interface FilmFinding {
  readonly severity: "error" | "undecided" | "expected" | "allowed" | "outage";
  readonly claim: string;
  readonly line?: number | null;
  /** The check in the terms of the scenario format. */
  readonly check?: string | null;
  readonly what: string;
  readonly cause?: string | null;
  readonly fix?: { readonly text: string; readonly command?: string | null } | null;
  readonly help?: string | null;
  /** Indexes into the film's `outages`, the worst first. */
  readonly outages: readonly number[];
}

/** Returns the findings, the gravest first, each with its place in the story. */
export function readFindings(film: Film, run: Pick<Run, "why" | "violations">): Finding[] {
  if (film.findings === undefined) return ofEarlierFilm(film, run);
  return film.findings.map((finding, index) => ({
    ...finding,
    ...(film.story?.places?.[index] ?? { at: film.end, subject: null }),
  }));
}

/** A film without `findings` has the reason for its failure, its violations and some outages, each on its own. */
function ofEarlierFilm(film: Film, { why, violations }: Pick<Run, "why" | "violations">): Finding[] {
  const bare = (at: Micros) => ({ at, subject: null, what: "", outages: [] });

  const opening = film.story?.subjects[film.story.opening ?? -1]?.opening ?? film.end;
  const failure: Finding[] =
    why === null ? [] : [{ ...bare(opening), severity: "error", claim: why, cause: film.proof?.text }];

  const ofViolations = film.violations.map(
    ({ name, subject, promised, explanation, proof, remedy }, index): Finding => ({
      ...bare(violations[index].at),
      severity: promised && film.verdict !== "pass" ? "error" : "allowed",
      claim: `${name} on ${subject}`,
      what: explanation,
      cause: proof?.text,
      fix: remedy && { text: describeChange(remedy) },
    }),
  );

  const ofOutages = (film.outages ?? []).map(
    ({ from, summary, causes, remedy }, index): Finding => ({
      ...bare(from),
      severity: "outage",
      claim: summary,
      what: causes.join(", "),
      fix: remedy === null ? null : { text: remedy },
      outages: [index],
    }),
  );
  return [...failure, ...ofViolations, ...ofOutages];
}
