/** Keyboard shortcuts, including the keys that presenter remotes send. The legend in `help.tsx` lists them. */

import { lessonActions } from "../learn/keys.ts";
import { navigateLesson, toggleLesson } from "../lesson/lesson.tsx";
import { openTab, showTab } from "./side-pane.tsx";
import { AUTOMATIC, SLOW_MOTION, SPEEDS } from "./speeds.ts";
import {
  covered,
  follow,
  goTo,
  playing,
  projector,
  run,
  slowMotion,
  speed,
  stepPlayhead,
  toggleProjector,
  view,
} from "./state.ts";
import { offersWhatIf } from "./what-if-file.tsx";

/** True if a click put the focus where it is. Space then plays, instead of pressing the clicked control again. */
let focusedByPointer = false;

export function listenToKeys(): void {
  document.addEventListener("pointerdown", () => (focusedByPointer = true));
  document.addEventListener("keydown", (event) => {
    if (event.key === "Tab") focusedByPointer = false;
    if (event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey || belongsToControl(event)) return;
    const action = actionOf(event);
    if (action === undefined) return;
    event.preventDefault();
    if (event.key === " " && event.target instanceof HTMLElement && focusedByPointer) event.target.blur();
    action();
  });
}

/** True if the focused control needs the key. None gets PageUp and PageDown, so a remote always works. */
function belongsToControl({ key, target }: KeyboardEvent): boolean {
  if (!(target instanceof Element) || ["PageUp", "PageDown", "F5"].includes(key)) return false;
  if (target.matches("textarea, input:not([type=range], [type=checkbox], [type=radio], [type=file])")) return true;
  if (target.matches(".learn :is(select, pre)")) return true;
  if (key === " ") return !focusedByPointer && target.matches("button, summary, a, select, input:not([type=range])");
  if (key.startsWith("Arrow") && target.matches("[type=radio]")) return !focusedByPointer;
  if (key === "ArrowUp" || key === "ArrowDown") return !focusedByPointer && target.matches("select, .panel, .scroll");
  // In a form, letters select an entry of a list.
  return key.length === 1 && target.matches("form select");
}

function actionOf({ key, shiftKey }: KeyboardEvent): (() => void) | undefined {
  const actions: Record<string, () => void> =
    view.value === "details" ? detailsActions(shiftKey) : { ...lessonActions(), f: toggleFullScreen };
  return actions[key.length === 1 ? key.toLowerCase() : key];
}

function detailsActions(shiftKey: boolean): Record<string, () => void> {
  const step = (forward: boolean) => () => {
    if (shiftKey || !navigateLesson(forward)) stepPlayhead(forward, shiftKey);
  };
  const play = () => (playing.value = !playing.value);
  const cover = () => (covered.value = !covered.value);
  return {
    ArrowRight: step(true),
    PageDown: step(true),
    ArrowLeft: step(false),
    PageUp: step(false),
    Home: () => goTo(0),
    End: () => goTo(run.value?.end ?? 0),
    " ": play,
    "+": () => changeSpeed(1),
    "=": () => changeSpeed(1),
    "-": () => changeSpeed(-1),
    s: () => (speed.value = slowMotion.value ? AUTOMATIC : SLOW_MOTION),
    // A remote's button for a blank screen sends one of the last two.
    c: cover,
    b: cover,
    ".": cover,
    l: toggleLesson,
    ...(offersWhatIf() ? { w: () => showTab("what-if") } : {}),
    p: toggleProjector,
    f: toggleFullScreen,
    "?": () => showTab(openTab.value === "legend" ? "why" : "legend"),
    Escape: () => follow(""),
    // Some remotes send these. Outside a lecture they must scroll and reload as usual.
    ...(projector.value ? { ArrowDown: step(true), ArrowUp: step(false), F5: play } : {}),
  };
}

function changeSpeed(by: number): void {
  speed.value = SPEEDS[SPEEDS.indexOf(speed.value) + by] ?? speed.value;
}

function toggleFullScreen(): void {
  if (!document.fullscreenEnabled) return;
  if (document.fullscreenElement === null) document.documentElement.requestFullscreen();
  else document.exitFullscreen();
}
