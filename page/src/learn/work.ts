/** A student's work on each chapter. It is kept in the browser's storage, or else until the page is closed. */

import { signal } from "@preact/signals";
import type { Input, Start } from "../play/connection.ts";
import type { Attempt } from "../play/marks.ts";
import { isJsonObject } from "../scenario/scenario.ts";
import type { Chapter, ChapterTab } from "./chapter.ts";

/** A session, as far as the page needs it to get the session again. */
export interface SavedSession {
  /** Absent if the chapter has it. */
  readonly start?: Start;
  readonly inputs: readonly Input[];
}

export interface Work {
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
  readonly attempt: Attempt | null;
}

const NO_WORK: Work = { finished: [], answers: [], sessions: {}, shared: "", prompt: 0, typed: [], attempt: null };

/** False once the browser has refused to store something. */
export const isStored = signal(true);

const loaded = new Map<string, Work>();
const changes = signal(0);

/** All files on a disk may share one storage, and two teachers may choose the same file name. */
const keyOf = ({ name, title }: Chapter) => `highwater chapter ${JSON.stringify([name, title])}`;

export function workOf(chapter: Chapter): Work {
  changes.value;
  const key = keyOf(chapter);
  const work = loaded.get(key) ?? load(key);
  loaded.set(key, work);
  return work;
}

function load(key: string): Work {
  try {
    const work: Work = { ...NO_WORK, ...JSON.parse(localStorage.getItem(key) ?? "{}") };
    const lists = [work.finished, work.answers, work.typed, ...Object.values(work.sessions).map((it) => it?.inputs)];
    const isWhole = lists.every(Array.isArray) && isJsonObject(work.sessions) && Number.isInteger(work.prompt);
    return isWhole ? work : NO_WORK;
  } catch {
    return NO_WORK;
  }
}

export function changeWork(chapter: Chapter, change: Partial<Work>): void {
  const work = { ...workOf(chapter), ...change };
  loaded.set(keyOf(chapter), work);
  changes.value++;
  try {
    localStorage.setItem(keyOf(chapter), JSON.stringify(work));
  } catch {
    isStored.value = false;
  }
}

export function setFinished(chapter: Chapter, tab: ChapterTab, isFinished = true): void {
  const { finished } = workOf(chapter);
  if (finished.includes(tab) === isFinished) return;
  changeWork(chapter, { finished: isFinished ? [...finished, tab] : finished.filter((other) => other !== tab) });
}

export function forgetWork(chapter: Chapter): void {
  changeWork(chapter, NO_WORK);
}

/** Takes over what the student does in other tabs of the browser, so that Hand in has all tasks. */
export function followOtherWindows(): void {
  addEventListener("storage", ({ key }) => {
    if (key !== null && loaded.delete(key)) changes.value++;
  });
}
