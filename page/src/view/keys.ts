/** Keyboard shortcuts, including the PageUp and PageDown keys of presenter remotes. */

import { cardIndex, endLesson, navigateLesson, startLesson } from "../lesson/lesson.tsx";
import { covered, followedName, goTo, playing, projector, run, stepPlayhead } from "./state.ts";

export function listenToKeys(): void {
  document.addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || isTyping(event.target)) return;
    const handled = handleKey(event);
    if (handled) event.preventDefault();
  });
}

/** True for form fields that handle keys themselves. */
function isTyping(target: EventTarget | null): boolean {
  return target instanceof HTMLElement && target.matches("textarea, select, input:not([type=range])");
}

function handleKey(event: KeyboardEvent): boolean {
  const onButton = event.target instanceof HTMLElement && event.target.matches("button, summary, a");
  switch (event.key) {
    case "ArrowLeft":
    case "ArrowRight":
      if (!event.shiftKey && navigateLesson(event.key === "ArrowRight")) return true;
      stepPlayhead(event.key === "ArrowRight", event.shiftKey);
      return true;
    case "PageUp":
    case "PageDown":
      if (navigateLesson(event.key === "PageDown")) return true;
      if (!isPictureVisible()) return false;
      stepPlayhead(event.key === "PageDown", false);
      return true;
    case "Home":
    case "End":
      if (!(event.target instanceof HTMLInputElement)) return false;
      goTo(event.key === "Home" ? 0 : (run.value?.end ?? 0));
      return true;
    case " ":
      if (onButton) return false;
      playing.value = !playing.value;
      return true;
    case "p":
      projector.value = !projector.value;
      return true;
    case "l":
      if (cardIndex.value !== null) endLesson();
      else if (run.value !== null) startLesson(run.value);
      return true;
    case "c":
      covered.value = !covered.value;
      return true;
    case "Escape":
      followedName.value = "";
      return true;
    default:
      return false;
  }
}

/** Once the picture has scrolled out of view, PageUp and PageDown scroll as usual. */
function isPictureVisible(): boolean {
  const picture = document.querySelector(".picture")?.getBoundingClientRect();
  return picture !== undefined && picture.top >= -picture.height / 2;
}
