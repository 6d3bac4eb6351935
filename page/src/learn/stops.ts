/** The stops of a run in the lesson view: those that its scenario marks with `show`, or else those of its story. */

import { sentMessages } from "../cluster/film/letters.ts";
import { hasLetters } from "../cluster/picture.ts";
import { label } from "../labels.ts";
import { headlineOf } from "../run/headline.ts";
import { memoize } from "../run/memoize.ts";
import { NEVER } from "../run/messages.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { bestSubject, keyMoments } from "../run/subject.ts";
import { timedStepsOf } from "../scenario/branch.ts";
import {
  expandSteps,
  isJsonObject,
  type Json,
  readScenario,
  type Step,
  scenarioOf,
  stepsFor,
  stepsIn,
} from "../scenario/scenario.ts";

export interface Stop {
  readonly at: Micros;
  readonly headline: string;
  readonly note: string;
  /** The parts of the picture that are left out: values of the key `hide`. */
  readonly hidden: readonly string[];
  /** The parts that are drawn even if the run does not need them: values of the key `draw`. */
  readonly drawn: readonly string[];
  readonly metric: string | null;
  readonly challenge: Challenge | null;
}

export interface Challenge {
  /** The name of the checker that marks it. */
  readonly violation: string;
  readonly controls: readonly string[];
}

export interface Answer {
  readonly text: string;
  readonly variant: string;
}

/** True if the run has reached a stop that an author has written. The words do not hold if a step was left out. */
export function isLesson({ steps, film }: Run): boolean {
  const isWhole = (film.steps ?? []).slice(0, steps.length).every(({ held }) => held !== null);
  return isWhole && steps.some(({ verb }) => verb === "show");
}

/** Returns at least one stop, in the order of time. */
export function stopsOf(run: Run): readonly Stop[] {
  return memoize(run, "stops", () => (isLesson(run) ? writtenStops(run) : storyStops(run)));
}

/** True if a stop is the first whose picture shows some acknowledged message as lost. */
export function tellsOfLoss(run: Run, index: number): boolean {
  const stops = stopsOf(run);
  const { at, metric } = stops[index];
  const before = stops.slice(0, index).findLast((stop) => stop.metric === null)?.at ?? 0;
  return metric === null && lostCount(run, at) > lostCount(run, before);
}

function lostCount(run: Run, at: Micros): number {
  const times = hasLetters(run) ? sentMessages(run).map(({ lostAt }) => lostAt) : [...run.messages.lostAt];
  return times.filter((lostAt) => lostAt !== NEVER && lostAt <= at).length;
}

const PLAIN = { hidden: [], drawn: [], metric: null, challenge: null };

function writtenStops(run: Run): Stop[] {
  const shows = timedStepsOf(run, scenarioOf(run.lab)).filter(({ verb }) => verb === "show");
  let hidden: readonly string[] = [];
  let drawn: readonly string[] = [];

  const stops = shows.map(({ from, step }): Stop => {
    if (step.hide !== undefined) hidden = texts(step.hide);
    if (step.draw !== undefined) drawn = texts(step.draw);
    const { challenge } = step;
    return {
      at: from,
      headline: String(step.show),
      note: String(step.note ?? ""),
      hidden,
      drawn,
      metric: typeof step.metric === "string" ? step.metric : null,
      challenge: isJsonObject(challenge)
        ? { violation: String(challenge.violation), controls: texts(challenge.controls) }
        : null,
    };
  });

  // The words of the remaining stops were written for another run.
  if (run.why === null) return stops;
  return [...stops, { ...PLAIN, at: run.end, headline: label("watch.unexpected"), note: run.why }];
}

function texts(list: Json): string[] {
  return [list].flat().map(String);
}

function storyStops(run: Run): Stop[] {
  const subject = bestSubject(run);
  if (subject === null) return [{ ...PLAIN, at: run.end, headline: run.lab.title, note: "" }];

  return keyMoments(run, subject).map((at) => {
    const { summary, warning, detail } = headlineOf(run, subject, at);
    return { ...PLAIN, at, headline: `${summary} ${warning}`.trim(), note: detail };
  });
}

export interface ShownCommand {
  readonly at: Micros;
  readonly text: string;
  readonly lines: readonly string[];
  /** What the step expects it to print. */
  readonly patterns: readonly string[];
}

/**
 * Returns the commands that the operator's stop at a time shows: all since the previous stop, and those whose output
 * was checked since the previous operator's stop. So a tool can run during the trouble, and be shown after the repair.
 */
export function commandsAt(run: Run, at: Micros): ShownCommand[] {
  const steps = timedStepsOf(run, scenarioOf(run.lab));
  const earlier = steps.slice(
    0,
    steps.findIndex(({ verb, from }) => verb === "show" && from === at),
  );
  const previousStop = earlier.findLastIndex(({ verb }) => verb === "show");
  const previousMetric = earlier.findLastIndex(({ step }) => step.metric !== undefined);
  const facts = run.facts.filter(({ kind, raw }) => kind === "step" && raw.verb === "command");

  return earlier.flatMap(({ verb, from, step }, index) => {
    const fact = verb === "command" ? facts.shift() : undefined;
    const patterns = [...texts(step.prints ?? []), ...texts(step.prints_error ?? [])];
    const isChecked = patterns.length > 0 || step.lacks !== undefined;
    if (fact === undefined || index < (isChecked ? previousMetric : previousStop)) return [];

    const output = run.facts.filter(({ kind, cause }) => kind === "output" && cause === fact.index);
    return [{ at: from, text: fact.text, lines: output.map(({ text }) => text), patterns }];
  });
}

/** The last stop of a scenario without a variant, if variants answer it. */
export interface Question {
  /** The index of that stop in this run. */
  readonly stop: number;
  readonly answers: readonly Answer[];
}

export function questionOf(run: Run): Question | null {
  return memoize(run, "question", () => (isLesson(run) ? readQuestion(run) : null));
}

function readQuestion({ lab, steps }: Run): Question | null {
  const { variants } = readScenario(lab.text);
  const answers = Object.entries(isJsonObject(variants) ? variants : {}).flatMap(([variant, definition]) =>
    isJsonObject(definition) && typeof definition.answer === "string" ? [{ text: definition.answer, variant }] : [],
  );
  if (answers.length === 0) return null;

  const own = isJsonObject(variants) && lab.variant !== null ? variants[lab.variant] : null;
  const after = isJsonObject(own) ? stepsFor(stepsIn(own.then), lab.variant) : [];
  const stop = countStops(scenarioOf(lab).steps) - countStops(after) - 1;
  const isReached = stop < steps.filter(({ verb }) => verb === "show").length;
  return isReached ? { stop, answers } : null;
}

function countStops(steps: readonly Step[]): number {
  return expandSteps(steps).filter(({ step }) => "show" in step).length;
}
