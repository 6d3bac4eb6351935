/** The first screen of a course: its chapters in order, and how far the student has come in each. */

import { useState } from "preact/hooks";
import { label } from "../labels.ts";
import { student } from "../lesson/progress.ts";
import { Dialog } from "../play/dialog.tsx";
import { connectionProblem } from "../runner/server-transport.ts";
import { ManualLink } from "../view/manual-link.tsx";
import { DEFAULT_LAB, runner } from "../view/rerun.ts";
import type { Chapter } from "./chapter.ts";
import { course, numberOf } from "./course.ts";
import { Busy, Sign, useTitle } from "./frame.tsx";
import { HandIn } from "./hand-in.tsx";
import { openChapter, openLab, problem, tabName } from "./navigation.ts";
import { forgetAll, openFreePlay, tabsOf } from "./tabs.ts";
import { workOf } from "./work.ts";

export function Contents() {
  useTitle(label("course.chapters"));
  const canPlay = runner.value !== null;
  const due = course.value.find((chapter) => !tabsOf(chapter).every((tab) => workOf(chapter).finished.includes(tab)));

  return (
    <div class="page learn contents">
      <header>
        <span class="lesson-title">Highwater</span>
        <Busy />
        <ManualLink />
        <Forget />
        {canPlay && (
          <>
            <button type="button" class="quiet" onClick={() => openLab(DEFAULT_LAB)}>
              {label("course.labs")}
            </button>
            <button type="button" class="quiet" onClick={() => openFreePlay()}>
              {label("course.free_play")}
            </button>
            <HandIn />
          </>
        )}
      </header>
      <main>
        <div class="words">
          <h1>{label("course.headline")}</h1>
          <p>{label(canPlay ? "course.note" : "course.note_of_recording")}</p>
        </div>
        <ol>
          {course.value.map((chapter) => (
            <Entry key={chapter.name} chapter={chapter} isDue={chapter === due} />
          ))}
        </ol>
      </main>
      <div class="problem" role="alert">
        {connectionProblem.value || problem.value}
      </div>
    </div>
  );
}

function Entry({ chapter, isDue }: { chapter: Chapter; isDue: boolean }) {
  const tabs = tabsOf(chapter);
  const finished = tabs.filter((tab) => workOf(chapter).finished.includes(tab));

  return (
    <li>
      <button
        type="button"
        class={isDue ? "main" : ""}
        data-chapter={chapter.name}
        onClick={() => openChapter(chapter)}
      >
        <span class="number">{numberOf(chapter)}</span>
        <strong lang={chapter.language ?? "en"}>{chapter.title}</strong>
        {finished.length === 0 ? (
          <span class="about">{chapter.about}</span>
        ) : (
          <span class="progress">
            {tabs.map((tab) => (
              <span key={tab} data-finished={finished.includes(tab)}>
                <Sign text={`${finished.includes(tab) ? "✓" : "○"} ${tabName(tab)}`} />
              </span>
            ))}
            <span class="visually-hidden">{label("course.finished", { tabs: finished.map(tabName) })}</span>
          </span>
        )}
      </button>
    </li>
  );
}

function Forget() {
  const [isOpen, setOpen] = useState(false);
  const hasWork = course.value
    .map(workOf)
    .some(({ finished, attempt, shared }) => finished.length > 0 || attempt !== null || shared !== "");
  if (!hasWork) return null;

  const run = () => {
    student.value = "";
    forgetAll(course.value);
  };
  return (
    <>
      <button type="button" class="quiet" aria-haspopup="dialog" onClick={() => setOpen(true)}>
        {label("course.forget")}
      </button>
      {isOpen && (
        <Dialog
          title={label("course.forget")}
          submit={{ text: label("course.forget"), run }}
          onClose={() => setOpen(false)}
        >
          <p>{label("course.forget_note")}</p>
        </Dialog>
      )}
    </>
  );
}
