/** A chapter's Check as one student gets it. The simulator fills in its choices, so the page and `grade` cannot differ. */

import { SessionError } from "../play/connection.ts";
import type { Runner } from "../runner/runner.ts";
import { type Chapter, readChapter } from "./chapter.ts";
import { homeworkName } from "./work.ts";

export interface OwnTask {
  /** It has the student's words and numbers, but the `text` of the original, under which work is stored. */
  readonly chapter: Chapter;
  /** The file without placeholders, for the simulator. */
  readonly text: string;
  readonly seed: string;
  /** The name from which the seed and the choices follow, or "". */
  readonly student: string;
}

/** The answers of the simulator. `seed` is null for the task without a name. */
const known = new Map<string, Omit<OwnTask, "seed"> & { seed: string | null }>();

/** Returns the Check for the stored name if the chapter is personal, and otherwise with its first choices. */
export function ownTask(simulator: Runner, chapter: Chapter, courseSeed: string): OwnTask | Promise<OwnTask> {
  const { name, text, hasChoices } = chapter;
  const student = chapter.isPersonal ? homeworkName.peek() : "";
  if (student === "" && !hasChoices) return { chapter, text, seed: courseSeed, student };

  const key = JSON.stringify([name, text, student]);
  const task = known.get(key);
  if (task !== undefined) return { ...task, seed: task.seed ?? courseSeed };

  return simulator.task({ name, text, student: student || undefined }).then((own) => {
    if ("kind" in own) throw new SessionError(own);
    const task = { ...own, chapter: { ...readChapter(name, own.text), text, hasChoices }, student };
    known.set(key, task);
    return { ...task, seed: own.seed ?? courseSeed };
  });
}
