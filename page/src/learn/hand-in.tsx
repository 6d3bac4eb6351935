/** The button that saves a student's solutions as one file. It reads only their records, and needs no simulator. */

import { useState } from "preact/hooks";
import { label } from "../labels.ts";
import { student } from "../lesson/progress.ts";
import { Control } from "../play/controls.tsx";
import { Dialog } from "../play/dialog.tsx";
import { handInFile } from "../play/marks.ts";
import { save } from "../view/save.ts";
import type { Chapter } from "./chapter.ts";
import { numberedTitle, wholeCourse } from "./course.ts";
import { NameInput } from "./name-form.tsx";
import { homeworkName, isFinished, setHomeworkName, solutionOf, solutionState } from "./work.ts";

/** `chapter` is the one on the screen, which need not be part of a course. */
export function HandIn({ chapter }: { chapter?: Chapter }) {
  const [isOpen, setOpen] = useState(false);
  const isExtra = chapter !== undefined && !wholeCourse.value.some(({ name }) => name === chapter.name);
  const tasks = [...wholeCourse.value, ...(isExtra ? [chapter] : [])].filter(({ check }) => check !== null);
  if (tasks.length === 0) return null;

  return (
    <>
      <Control name="hand_in" text={label("check.hand_in")} opensDialog onClick={() => setOpen(true)} />
      {isOpen && <HandInForm tasks={tasks} shown={chapter} onClose={() => setOpen(false)} />}
    </>
  );
}

interface FormProps {
  readonly tasks: readonly Chapter[];
  readonly shown: Chapter | undefined;
  readonly onClose: () => void;
}

function HandInForm({ tasks, shown, onClose }: FormProps) {
  const isPersonal = tasks.some((chapter) => chapter.isPersonal);
  const fixedName = isPersonal ? homeworkName.value : "";
  const count = tasks.filter((chapter) => isFinished(chapter, "check")).length;
  const listed = tasks.filter((chapter) => solutionOf(chapter) !== null || chapter.name === shown?.name);
  const run = (data: FormData) => {
    student.value = String(data.get("student"));
    if (isPersonal) setHomeworkName(student.value);

    const solutions = tasks.flatMap((chapter) => {
      const solution = solutionOf(chapter);
      return solution === null ? [] : [chapter.isPersonal ? { ...solution, personal: true } : solution];
    });
    const { file, text } = handInFile(isPersonal ? homeworkName.value : student.value, solutions);
    save(file, "application/json", text);
  };
  const rename = () => {
    setHomeworkName("");
    onClose();
  };

  return (
    <Dialog title={label("check.hand_in")} submit={{ text: label("check.save"), run }} onClose={onClose}>
      <p>{label("check.hand_in_note", { count, tasks: tasks.length })}</p>
      <NameInput name={fixedName || student.value} isFixed={fixedName !== ""} />
      {fixedName !== "" && (
        <p class="soft">
          {label("check.rename_note")}{" "}
          <button type="button" data-control="rename" onClick={rename}>
            {label("check.rename")}
          </button>
        </p>
      )}
      <ul>
        {listed.map((chapter) => (
          <li key={chapter.name} class="field">
            <span>{numberedTitle(chapter)}</span>
            <span class={solutionState(chapter) === "solved" ? "met" : "soft"}>
              {label(`check.${solutionState(chapter)}`)}
            </span>
          </li>
        ))}
      </ul>
    </Dialog>
  );
}
