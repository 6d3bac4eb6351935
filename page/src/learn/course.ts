/** The chapters that a page offers, and their runs: embedded films, or else runs of the simulator. */

import { signal } from "@preact/signals";
import { readFilmText } from "../film/read.ts";
import { label } from "../labels.ts";
import type { Lab, Run } from "../run/run.ts";
import { type BuiltInScenario, describeFailure } from "../runner/runner.ts";
import { runner, seedOf, simulate } from "../view/rerun.ts";
import { type Chapter, chapterOf } from "./chapter.ts";
import { questionOf } from "./stops.ts";
import { program } from "./work.ts";

/** Identifies a run of a lesson. */
export type Wanted = Pick<Lab, "name" | "text" | "seed" | "variant" | "settings">;

/** The chapters that work in this page. */
export const course = signal<readonly Chapter[]>([]);
/** All chapters, with those that need a simulator which the page lacks. */
export const wholeCourse = signal<readonly Chapter[]>([]);
/** The seed with which a chapter opens. It is set when the page loads, so no lab or quiz changes it. */
export const courseSeed = signal("7");

const runs = new Map<string, Run>();

function keyOf({ name, text, seed, variant, settings }: Wanted): string {
  return JSON.stringify([name, text, seed, variant, settings]);
}

const positionOf = (name: string | null) => wholeCourse.value.findIndex((chapter) => chapter.name === name);

/** Returns the number of a chapter, which is the same with and without the simulator, or 0 if it is in no course. */
export function numberOf({ name }: Chapter): number {
  return wholeCourse.value.length > 1 ? positionOf(name) + 1 : 0;
}

export function numberedTitle(chapter: Chapter): string {
  return numberOf(chapter) === 0 ? chapter.title : `${numberOf(chapter)}. ${chapter.title}`;
}

/** Takes the lessons among a page's films. Returns the films without those of answers that have a question among them. */
export function takeLessonFilms(films: readonly string[]): string[] {
  // Only the film of a chapter has such a step or key, and other films can be too large to parse at once.
  const isChapter = (film: string) => film.includes('"verb":"show"') || film.includes('\\"chapter\\"');
  const lessons = new Map(films.filter(isChapter).map((it) => [it, readFilmText(it)]));
  for (const run of lessons.values()) remember(run);

  // A page with only some of the answers is there to compare their runs.
  const hasAllAnswers = (run: Run) =>
    (questionOf(run)?.answers ?? []).every(({ variant }) => knownRun({ ...run.lab, variant }));
  const questions = [...lessons.values()].filter((run) => run.lab.variant === null && hasAllAnswers(run));
  const isAnswer = (run: Run | undefined) =>
    run !== undefined && run.lab.variant !== null && questions.some(({ lab }) => lab.name === run.lab.name);

  const listed = films.filter((film) => !isAnswer(lessons.get(film)));
  const labs = new Map(questions.map(({ lab }) => [lab.name, lab]));
  setCourse([...labs.values()].map(chapterOf), listed.length);
  if (questions.length > 0) courseSeed.value = questions[0].lab.seed;
  return listed;
}

/** The list of chapters would hide a page's other runs, so only a page without any has a course. */
function setCourse(scenarios: readonly Chapter[], entries: number): void {
  const chapters = scenarios.filter(({ isWritten }) => isWritten).length === entries ? scenarios : [];
  wholeCourse.value = chapters;
  course.value = chapters.filter(({ watch, isBareChallenge }) => runner.peek() !== null || (watch && !isBareChallenge));
}

const leadsToDetails = (link: URLSearchParams) => link.has("show") && link.get("view") !== "lesson";

/** Leads a link to a challenge or an exercise to the chapter that has taken it over. */
export function redirected(link: URLSearchParams): URLSearchParams {
  const name = link.get("lab") ?? "";
  const chapter = course.peek().find(({ replaces }) => replaces.includes(name));
  // A lab keeps its own link, even if it is an exercise too.
  const isLab = course.peek().some(({ labs }) => labs.includes(name));
  if (chapter === undefined || positionOf(name) >= 0 || link.has("text") || leadsToDetails(link) || isLab) return link;
  return new URLSearchParams({
    lab: chapter.name,
    seed: link.get("seed") ?? courseSeed.peek(),
    view: "lesson",
    tab: "check",
  });
}

/** Takes the lessons among the scenarios that were named on the command line, and the seed of a link to one. */
export function takeLessonScenarios(scenarios: readonly BuiltInScenario[], link: URLSearchParams): void {
  const given = scenarios.filter(({ folder }) => folder === "given");
  setCourse(given.map(chapterOf), given.length);
  if (positionOf(link.get("lab")) >= 0 && !leadsToDetails(link)) courseSeed.value = seedOf(link);
}

export function remember(run: Run): void {
  runs.set(keyOf(run.lab), run);
  program.value ??= run.film.program ?? null;
}

/** Returns a run that the page has already. */
export function knownRun(wanted: Wanted): Run | undefined {
  return runs.get(keyOf(wanted));
}

/** Returns the embedded run that a link names. */
export function linkedRun(link: URLSearchParams): Run | undefined {
  if (["text", "set", "what_if"].some((name) => link.has(name))) return undefined;
  return [...runs.values()].find(
    ({ lab }) =>
      lab.name === link.get("lab") &&
      lab.variant === link.get("variant") &&
      lab.seed === (link.get("seed") ?? lab.seed),
  );
}

export function canLoad(wanted: Wanted): boolean {
  return knownRun(wanted) !== undefined || runner.value !== null;
}

/** Returns a run, and simulates it if necessary. Throws an error for the user if there is none. */
export async function loadRun(wanted: Wanted): Promise<Run> {
  const known = knownRun(wanted);
  if (known !== undefined) return known;

  const simulator = runner.peek();
  if (simulator === null) throw new Error(label("course.no_answers"));
  const { name, text, seed, variant, settings } = wanted;
  const outcome = await simulate(simulator, { name, text, seed, set: settings, variant: variant ?? undefined });
  if ("kind" in outcome) throw new Error(describeFailure(outcome));

  runs.set(keyOf(wanted), outcome);
  return outcome;
}
