/** The buttons in Details that lead back to the course. */

import { isSession } from "../play/session.ts";
import type { Run } from "../run/run.ts";
import { chapterOf } from "./chapter.ts";
import { course } from "./course.ts";
import { leftForLab, openChapter, showContents, showLessonView } from "./navigation.ts";
import { enter, tabsOf } from "./tabs.ts";

export function LessonViewButton({ run }: { run: Run }) {
  const { text, go } = wayBack(run);
  if (!isSession(run) && tabsOf(chapterOf(run.lab)).length === 0) return null;
  return (
    <button type="button" onClick={go}>
      {text}
    </button>
  );
}

function wayBack(run: Run): { text: string; go: () => void } {
  const lessonView = { text: "Lesson view", go: showLessonView };
  if (isSession(run) || chapterOf(run.lab).isWritten) return lessonView;

  const text = "← Back to the chapter";
  const left = leftForLab.value;
  if (left !== null && left !== "contents")
    return { text, go: () => enter(left, "slot" in left ? String(left.slot) : null) };
  // After a reload, only the lab tells where the student has come from.
  const chapter = course.value.find(({ labs }) => labs.includes(run.lab.name));
  if (left === null && chapter !== undefined) return { text, go: () => openChapter(chapter) };
  return course.value.length > 1 ? { text: "← Chapters", go: showContents } : lessonView;
}
