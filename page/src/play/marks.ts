/** What the simulator says about a task, and the file that a student hands in. apps/shell/src/grade has the other side. */

/** A student's work on one task. The page keeps it as it is, and `highwater grade` replays it. */
export interface Attempt {
  /** The name of the chapter. */
  readonly task: string;
  readonly seed: string;
  /** An attempt has either of these two. */
  readonly steps?: readonly unknown[];
  readonly form?: object;
  /** True if its task had the seed and the choices of the student's name. */
  readonly personal?: boolean;
}

/** A student's guesses in the quiz of a lab. */
export interface QuizAnswers extends Pick<Attempt, "task" | "seed"> {
  readonly variant: string | null;
  readonly digest: string;
  /** Each is a question, followed by the guess. */
  readonly answers: readonly string[];
}

/** The first rule of a task that the student has broken. `step` is the step as the shell would spell it. */
export type Forbidden =
  /** `control` would allow the step. It is null if none would. */
  | { readonly kind: "step"; readonly step: string; readonly control: string | null }
  | { readonly kind: "too_many_faults"; readonly step: string; readonly max: number }
  | { readonly kind: "other_cluster" | "too_long" };

interface GoalMark {
  readonly label: string;
  readonly reached: boolean;
  /** True if no further steps can reach it. */
  readonly out_of_reach: boolean;
  /** The state at the last check, in English, for the author of a task. */
  readonly found: string;
}

/** The ticks of a task. The labels are those of its file. */
export interface Marks {
  readonly solved: boolean;
  /** True if the task stays unsolved, whatever follows. */
  readonly dead_end: boolean;
  readonly goals: readonly GoalMark[];
  readonly invariants: readonly { readonly label: string; readonly holds: boolean; readonly found: string }[];
  readonly forbidden: Forbidden | null;
  /** The faults that the student has caused, for `max_faults`. */
  readonly faults: number;
  /** The simulator's error, if the steps could not be replayed. */
  readonly failed: string | null;
  readonly attempt: Attempt;
}

const HAND_IN_VERSION = 1;

/** Returns the name and the text of the file with a student's attempts. It has no results: `grade` works them out. */
export function handInFile(
  student: string,
  attempts: readonly (Attempt | QuizAnswers)[],
): { file: string; text: string } {
  const words = student.normalize().match(/[\p{L}\p{M}\p{N}]+/gu) ?? [];
  const handIn = { highwater_hand_in: HAND_IN_VERSION, student: student.normalize().trim(), tasks: attempts };
  return { file: `${[...words, "hand-in"].join("-")}.json`, text: `${JSON.stringify(handIn, null, 2)}\n` };
}
