/**
 * A student's work on each chapter, in two kinds of records.
 *
 * The progress has the sessions, and changes with every click. The solution of the chapter's task is apart from it, so
 * that nothing that happens to a session, in any tab of the browser, can take the solution away.
 *
 * An *edition* is a text of the chapter together with a build of Highwater. Steps that solve one edition need not solve
 * another, and pages of several editions can share a storage. So each edition has a solution of its own.
 *
 * A personal chapter is another task for each name, so each name has solutions of its own.
 */

import { computed, signal } from "@preact/signals";
import { fnv1a } from "../hash.ts";
import { seedOfStudent } from "../lesson/homework.ts";
import type { Input, Start } from "../play/connection.ts";
import type { Attempt } from "../play/marks.ts";
import { isJsonObject, type Json } from "../scenario/scenario.ts";
import { keysStartingWith, readRecord, writeRecord, writeVitalRecord } from "../storage.ts";
import type { Chapter, ChapterTab } from "./chapter.ts";

/** A session, as far as the page needs it to get the session again. */
export interface SavedSession {
  /** Absent if the chapter has it. */
  readonly start?: Start;
  readonly inputs: readonly Input[];
}

export interface Work {
  /** Check is finished if there is a solution, so ask `isFinished`. */
  readonly finished: readonly ChapterTab[];
  /** The variants that were watched to their end. */
  readonly answers: readonly string[];
  /** By slot: tabs.ts names them. */
  readonly sessions: Readonly<Record<string, SavedSession | undefined>>;
  /** The slot of the session that Try and Type share, or "". */
  readonly shared: string;
  /** The index of the prompt that Type shows, and the prompts that were answered. */
  readonly prompt: number;
  readonly typed: readonly number[];
  /** What the student has entered in the form of a Check, by the seed of the name if the Check is personal. */
  readonly drafts?: Readonly<Record<string, object | undefined>>;
  /** The last edition whose marker has refused the solutions of the others. */
  readonly outdatedIn?: string;
}

/** With the last two, only other editions have a solution. It is `untested` until this edition's Check is opened. */
export type SolutionState = "solved" | "not_solved" | "untested" | "outdated";

interface StoredSolution {
  readonly attempt: Attempt;
  readonly isCurrent: boolean;
  readonly storedAt: number;
}

/** The build of Highwater that runs this page's chapters. Until the first run tells it, any build counts as this one. */
export const program = signal<string | null>(null);

const NO_WORK: Work = { finished: [], answers: [], sessions: {}, shared: "", prompt: 0, typed: [] };

const PROGRESS_PREFIX = "highwater chapter ";
const SOLUTION_PREFIX = "highwater solution ";
const NAME_KEY = "highwater student";

/** The name from which the personal Checks follow, or "". */
export const homeworkName = computed(() => String(readRecord(NAME_KEY)?.name ?? ""));

/** Returns the name that was given last, also while another is being asked for. */
export const lastHomeworkName = () => String(readRecord(NAME_KEY)?.last ?? "");

/** With "", the next personal Check asks for a name again. No solution is lost. */
export function setHomeworkName(typed: string): void {
  // JavaScript and Rust disagree on whether U+0085 and U+FEFF are spaces, so neither may stay.
  const name = typed
    .normalize()
    .replace(/[\s\u0085]+/g, " ")
    .trim();
  writeRecord(NAME_KEY, { name, last: name || lastHomeworkName() });
}

/** All files on a disk may share one storage, and two teachers may choose the same file name. */
const idOf = ({ name, title }: Chapter) => JSON.stringify([name, title]);
const progressKey = (chapter: Chapter) => PROGRESS_PREFIX + idOf(chapter);
const hashOf = (text: string) => ` ${fnv1a(text).toString(16).padStart(8, "0")}`;
const editionOf = (chapter: Chapter) => hashOf(chapter.text) + hashOf(program.value ?? "");

/** The key of a solution is this prefix, followed by its edition. */
function solutionPrefix({ name, title, isPersonal }: Chapter): string {
  const owner = isPersonal ? [seedOfStudent(homeworkName.value)] : [];
  return SOLUTION_PREFIX + JSON.stringify([name, title, ...owner]);
}

/** Returns the keys of everyone's work on a chapter, and that of the name. */
export function keysOfWork(chapter: Chapter): string[] {
  const ofAllNames = keysStartingWith(SOLUTION_PREFIX + idOf(chapter).replace(/]$/, ""));
  // Another tab may be about to store the first solution of this edition.
  const first = solutionPrefix(chapter) + editionOf(chapter);
  return [...new Set([progressKey(chapter), first, ...ofAllNames, NAME_KEY])];
}

export function workOf(chapter: Chapter): Work {
  const work: Work = { ...NO_WORK, ...readRecord(progressKey(chapter)) };
  if (!isJsonObject(work.sessions) || !Number.isInteger(work.prompt)) return NO_WORK;

  const lists = [work.finished, work.answers, work.typed, ...Object.values(work.sessions).map((it) => it?.inputs)];
  return lists.every(Array.isArray) ? work : NO_WORK;
}

export function changeWork(chapter: Chapter, change: Partial<Work>): void {
  writeRecord(progressKey(chapter), { ...workOf(chapter), ...change });
}

export function isFinished(chapter: Chapter, tab: ChapterTab): boolean {
  if (tab === "check") return ["solved", "untested"].includes(solutionState(chapter));
  return workOf(chapter).finished.includes(tab);
}

export function setFinished(chapter: Chapter, tab: Exclude<ChapterTab, "check">): void {
  const { finished } = workOf(chapter);
  if (!finished.includes(tab)) changeWork(chapter, { finished: [...finished, tab] });
}

/** Returns the solution to hand in: that of this edition, or else the most promising other one. */
export function solutionOf(chapter: Chapter): Attempt | null {
  return solutionsOf(chapter).at(0)?.attempt ?? null;
}

export function solutionState(chapter: Chapter): SolutionState {
  const best = solutionsOf(chapter).at(0);
  if (best === undefined) return "not_solved";
  if (best.isCurrent) return "solved";
  return isThisEdition(chapter, String(workOf(chapter).outdatedIn)) ? "outdated" : "untested";
}

/** Returns the solutions of all editions. Those of this edition come first, and otherwise the latest do. */
export function solutionsOf(chapter: Chapter): StoredSolution[] {
  const solutions = keysStartingWith(solutionPrefix(chapter)).flatMap((key) => {
    const record = readRecord(key);
    const attempt = asAttempt(record?.attempt);
    const isCurrent = isThisEdition(chapter, key.slice(solutionPrefix(chapter).length));
    return attempt === null ? [] : [{ attempt, isCurrent, storedAt: Number(record?.storedAt ?? 0) }];
  });
  return solutions.sort((a, b) => Number(b.isCurrent) - Number(a.isCurrent) || b.storedAt - a.storedAt);
}

function isThisEdition(chapter: Chapter, edition: string): boolean {
  return program.value === null ? edition.startsWith(hashOf(chapter.text)) : edition === editionOf(chapter);
}

/** Stores an attempt that the marker has called solved, unless this edition has a solution already. */
export function keepSolution(chapter: Chapter, attempt: Attempt): void {
  // The name may have changed while the marker was at work. The session stays, and is marked again under its own name.
  const isOfOtherName = chapter.isPersonal && attempt.seed !== seedOfStudent(homeworkName.value);
  if (isOfOtherName || solutionState(chapter) === "solved") return;
  writeSolution(solutionPrefix(chapter) + editionOf(chapter), { attempt, storedAt: Date.now() });
}

/** Notes that the marker has refused all solutions of other editions. They stay, for the pages of those editions. */
export function setOutdated(chapter: Chapter): void {
  changeWork(chapter, { outdatedIn: editionOf(chapter) });
}

/** Copies the solutions that earlier releases have stored within the progress to records of their own, of no edition. */
export function takeOverSolutions(): void {
  for (const key of keysStartingWith(PROGRESS_PREFIX)) {
    const { finished, attempt } = readRecord(key) ?? {};
    const isSolved = Array.isArray(finished) && finished.includes("check") && asAttempt(attempt) !== null;
    const ownKey = SOLUTION_PREFIX + key.slice(PROGRESS_PREFIX.length);
    if (isSolved && readRecord(ownKey) === null) writeSolution(ownKey, { attempt });
  }
}

/** In a full storage, sessions make room for a solution, the longest first. */
function writeSolution(key: string, record: object): void {
  const progress = keysStartingWith(PROGRESS_PREFIX).map((key) => {
    const work = readRecord(key) ?? {};
    return { key, short: { ...work, sessions: {} }, size: JSON.stringify(work.sessions ?? {}).length };
  });
  progress.sort((a, b) => b.size - a.size);
  writeVitalRecord(key, record, new Map(progress.map(({ key, short }) => [key, short])));
}

/** Returns null for a damaged attempt, for which `grade` would refuse the whole hand-in. */
function asAttempt(stored: Json | undefined): Attempt | null {
  if (!isJsonObject(stored)) return null;
  const { task, seed, steps, form } = stored;
  const isWhole = typeof task === "string" && typeof seed === "string" && (Array.isArray(steps) || isJsonObject(form));
  return isWhole ? { ...stored, task, seed } : null;
}
