/** Looks up the explanations that a film has for a time: the chain of causes, and the lab's note. */

import type { Cause } from "../film/story.ts";
import type { Fact, Run } from "./run.ts";
import type { Micros } from "./spans.ts";
import { type Subject, storyOf } from "./subject.ts";

export interface Chain {
  readonly title: string;
  /** The subject's latest change, and then its causes, nearest first. */
  readonly links: readonly Cause[];
  /** Present if reruns have tested the causes. */
  readonly proof?: string;
}

export function causeChain(run: Run, subject: Subject, at: Micros): Chain | null {
  const chain = storyOf(run, subject)?.chains.findLast(({ from }) => from <= at);
  const causes = run.film.story?.causes ?? [];
  return chain === undefined ? null : { ...chain, links: chain.links.map((link) => causes[link]) };
}

/** Returns the lab's latest note. It is past if a step or a change has followed it. */
export function noteAt(run: Run, at: Micros): { fact: Fact; isPast: boolean } | null {
  const note = run.film.story?.notes.findLast(({ from }) => from <= at);
  return note === undefined ? null : { fact: run.facts[note.fact], isPast: note.until !== null && note.until <= at };
}
