/** Looks up the lab's note for a time. */

import type { Fact, Run } from "./run.ts";
import type { Micros } from "./spans.ts";

/** Returns the lab's latest note. It is past if a step or a change has followed it. */
export function noteAt(run: Run, at: Micros): { fact: Fact; isPast: boolean } | null {
  const note = run.film.story?.notes.findLast(({ from }) => from <= at);
  return note === undefined ? null : { fact: run.facts[note.fact], isPast: note.until !== null && note.until <= at };
}
