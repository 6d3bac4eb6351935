/** The button that saves a student's attempts at all tasks as one file. */

import { useState } from "preact/hooks";
import { label } from "../labels.ts";
import { student } from "../lesson/progress.ts";
import { Control } from "../play/controls.tsx";
import { Dialog, Field } from "../play/dialog.tsx";
import { handInFile } from "../play/marks.ts";
import { pending } from "../play/session.ts";
import { save } from "../view/save.ts";
import type { Chapter } from "./chapter.ts";
import { course, numberedTitle } from "./course.ts";
import { workOf } from "./work.ts";

/** `chapter` is the one on the screen, which need not be part of a course. */
export function HandIn({ chapter }: { chapter?: Chapter }) {
  const [isOpen, setOpen] = useState(false);
  const isExtra = chapter !== undefined && !course.value.some(({ name }) => name === chapter.name);
  const tasks = [...course.value, ...(isExtra ? [chapter] : [])].filter(({ check }) => check !== null);
  if (tasks.length === 0) return null;

  return (
    <>
      <Control name="hand_in" text={label("check.hand_in")} opensDialog onClick={() => setOpen(true)} />
      {isOpen && <HandInForm tasks={tasks} onClose={() => setOpen(false)} />}
    </>
  );
}

function HandInForm({ tasks, onClose }: { tasks: readonly Chapter[]; onClose: () => void }) {
  const begun = tasks.filter((chapter) => workOf(chapter).attempt !== null);
  const isSolved = (chapter: Chapter) => workOf(chapter).finished.includes("check");
  const run = (data: FormData) => {
    student.value = String(data.get("student"));
    const attempts = begun.flatMap((chapter) => workOf(chapter).attempt ?? []);
    const { file, text } = handInFile(student.value, attempts);
    save(file, "application/json", text);
  };

  return (
    <Dialog
      title={label("check.hand_in")}
      submit={{ text: label("check.save"), isDisabled: pending.value > 0, run }}
      onClose={onClose}
    >
      <p>{label("check.hand_in_note", { count: begun.filter(isSolved).length, tasks: tasks.length })}</p>
      <Field text={label("check.name")}>
        <input
          name="student"
          required
          pattern=".*\S.*"
          maxLength={100}
          autocomplete="name"
          defaultValue={student.value}
        />
      </Field>
      <ul>
        {begun.map((chapter) => (
          <li key={chapter.name} class="field">
            <span>{numberedTitle(chapter)}</span>
            <span class={isSolved(chapter) ? "met" : "soft"}>
              {label(isSolved(chapter) ? "check.solved" : "check.not_solved")}
            </span>
          </li>
        ))}
      </ul>
    </Dialog>
  );
}
