/** The keys of the course. A presenter's remote sends the arrow keys, or PageUp and PageDown. */

import { view } from "../view/state.ts";
import { course } from "./course.ts";
import { choose, goBack, goForward, goToStop, openChapter, replay, showDetails } from "./navigation.ts";
import { questionOf } from "./stops.ts";
import { openTab, place, tabsOf } from "./tabs.ts";

const TAB_KEYS = { watch: "w", try: "x", type: "t", check: "c" };

export function lessonActions(): Record<string, () => void> {
  if (view.peek() === "course") {
    const begin = () => openChapter(course.peek()[0]);
    return { ArrowRight: begin, PageDown: begin };
  }
  const here = place.peek();
  if (here === null) return {};

  const remote = { ArrowRight: goForward, PageDown: goForward, ArrowLeft: goBack, PageUp: goBack };
  // Whoever types "docker" beside the terminal's line must not land in Details.
  if (document.querySelector(".terminal") !== null) return remote;

  const tabs = tabsOf(here.chapter).map((tab) => [TAB_KEYS[tab], () => openTab(tab)]);
  const everywhere = { ...remote, d: showDetails, ...Object.fromEntries(tabs) };
  if (here.tab !== "watch" || here.origin === null) return everywhere;

  const { run, stop } = here.origin;
  const question = questionOf(run);
  const answers = question?.stop === stop ? question.answers : [];
  return {
    ...everywhere,
    " ": goForward,
    Home: () => goToStop(run, 0),
    r: replay,
    ...Object.fromEntries(answers.map((answer, index) => [String(index + 1), () => choose(run, answer)])),
  };
}
