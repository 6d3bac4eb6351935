/** Where the student is: which view, which chapter, which answer and which stop. The stop follows from the playhead. */

import { batch, computed, effect, signal, untracked } from "@preact/signals";
import { attacksOf } from "../attack/attacks.ts";
import { label, setWording } from "../labels.ts";
import { describeError, isSession } from "../play/session.ts";
import type { Run } from "../run/run.ts";
import { describeFailure } from "../runner/runner.ts";
import { onDeletion } from "../storage.ts";
import { runner, simulate } from "../view/rerun.ts";
import { listScenarios } from "../view/run-list.tsx";
import { openTab as openSideTab } from "../view/side-pane.tsx";
import { followedName, goTo, playing, previousRun, run, show, time, view } from "../view/state.ts";
import { type Chapter, type ChapterTab, chapterOf } from "./chapter.ts";
import { canLoad, course, courseSeed, knownRun, loadRun, remember, type Wanted } from "./course.ts";
import { instant, play, stopMotion } from "./motion.ts";
import { changeTimes } from "./script.ts";
import { type Answer, isLesson, questionOf, stopsOf } from "./stops.ts";
import { dropSessions, enter, hasOwnStart, lacksName, openTab, type Place, place, slotOfStop, tabsOf } from "./tabs.ts";
import { changeWork, homeworkName, setFinished, workOf } from "./work.ts";

/** The reason why the last click had no effect, or "". */
export const problem = signal("");
/** True while the simulator makes the run or the session that the student has asked for. */
export const isLoading = signal(false);
/** True if the student has gone to another stop since Watch was opened. Try then continues from there. */
export const hasChosenStop = signal(false);
/** The screen from which the student has opened a lab. */
export const leftForLab = signal<Place | "contents" | null>(null);

export const tabName = (tab: ChapterTab) => label(tab === "watch" ? "course.watch" : `${tab}.tab`);

/** The index of the last stop at or before the playhead. During a motion, the playhead is already at its end. */
export const stopIndex = computed(() => {
  const stops = run.value === null ? [] : stopsOf(run.value);
  return Math.max(
    0,
    stops.findLastIndex(({ at }) => at <= time.value),
  );
});

/** Chooses the view for a page that has just opened, or for a link. */
export function applyView(link: URLSearchParams): void {
  const current = run.peek();
  const wanted = link.get("view");
  const namesRun = link.has("lab") || link.has("show");
  // A link to free play has chosen its view already.
  if (current === null || (isSession(current) && namesRun)) return;

  const chapter = chapterOf(current.lab);
  const hasTabs = tabsOf(chapter).length > 0;
  const isChapter = isLesson(current) || !chapter.watch;
  // A link to Details names a picture. A failure and a comparison are explained only there.
  const opensAsLesson = isChapter && !link.has("show") && current.verdict === "pass" && !isCompared();

  if (course.peek().length > 1 && (wanted === "course" || !namesRun || !hasTabs)) {
    showContents();
  } else if (hasTabs && (wanted === "lesson" || opensAsLesson)) {
    if (!link.has("t")) goTo(0);
    showWatch();
    hasChosenStop.value = link.has("t") && stopIndex.peek() > 0;
  } else showDetails();
}

/** Opens the tab that a link names, once its run is on the screen. Without one, opens the chapter's first tab. */
export async function applyTab(link = new URLSearchParams()): Promise<void> {
  const here = place.peek();
  if (view.peek() !== "lesson" || here?.tab !== "watch") return;
  const tabs = tabsOf(here.chapter);
  const tab = tabs.find((tab) => tab === link.get("tab")) ?? tabs[0];
  if (tab === "watch") return;

  const wanted = { ...here, tab };
  await enter(wanted, link.get("work") ?? (link.has("t") ? slotOfStop(wanted) : null));
}

function isCompared(): boolean {
  return previousRun.peek() !== null;
}

export function showContents(): void {
  cancelLoading();
  problem.value = "";
  stopMotion();
  view.value = "course";
}

/** Opens Details at the moment on the screen. */
export function showDetails(): void {
  batch(() => {
    goTo(instant.peek()?.at ?? time.peek());
    stopMotion();
    cancelLoading();
    openSideTab.value = isSession(run.peek()) ? "shell" : view.peek() === "details" ? openSideTab.peek() : "";
    view.value = "details";
  });
}

/** Leaves Details for the stop before the playhead, or for the tab of a session. */
export function showLessonView(): void {
  showWatch();
  applyTab();
}

function showWatch(): void {
  const current = run.peek();
  if (current === null) return;

  batch(() => {
    playing.value = false;
    previousRun.value = null;
    view.value = "lesson";
    if (isSession(current)) return goTo(current.end);
    if (isLesson(current)) remember(current);
    goTo(stopsOf(current)[stopIndex.peek()].at);
  });
}

export function startNavigation(): void {
  onDeletion(leaveDeletedWork);
  // Details is English. The list of chapters has the words of its first chapter.
  effect(() =>
    setWording(view.value === "details" ? {} : view.value === "course" ? course.value[0] : place.value?.chapter),
  );
  effect(() => {
    const current = run.value;
    if (view.value !== "lesson" || current === null || isSession(current)) return;
    // Finding the changes takes a few frames, which the first motion should not have to wait for.
    setTimeout(() => changeTimes(current));
  });
  // A personal Check follows the name, which another tab of the browser can change too.
  effect(() => {
    const here = place.value;
    if (here === null || view.value !== "lesson") return;
    if (homeworkName.value !== "" && lacksName(here)) untracked(() => enter(here));
  });
  // The first call compiles the simulator of a file, in a worker. That is done before a student comes to Try.
  effect(() => {
    if (view.value !== "details") runner.peek()?.scenarios();
  });
}

/** Takes a deleted session off the screen. The deletion may have come from another tab of the browser. */
function leaveDeletedWork(): void {
  const here = place.peek();
  cancelLoading();
  dropSessions();
  if (here === null || here.tab === "watch" || view.peek() === "course") return;

  if (course.peek().length > 1) {
    showContents();
    return;
  }
  // The new session takes a moment to start, or longer without a server.
  if (here.origin !== null) showStop(here.origin.run, 0);
  enter(here);
}

/** Shows a run at a stop, without motion. */
export function showStop(next: Run, index: number): void {
  const stops = stopsOf(next);
  const { at } = stops[Math.min(index, stops.length - 1)];
  batch(() => {
    stopMotion();
    cancelLoading();
    hasChosenStop.value = true;
    problem.value = "";
    previousRun.value = null;
    followedName.value = "";
    if (next === run.peek()) goTo(at);
    else show(next, { at, subject: null });
    view.value = "lesson";
    if (index >= stops.length - 1 && isLesson(next)) markWatched(next);
  });
}

function markWatched(watched: Run): void {
  const chapter = chapterOf(watched.lab);
  const { variant } = watched.lab;
  if (variant !== null) changeWork(chapter, { answers: [...new Set([...workOf(chapter).answers, variant])] });
  if (variant !== null) seenNow.add(variant);
  if (variant !== null || questionOf(watched) === null) setFinished(chapter, "watch");
}

/** The answers that were watched since the chapter was opened. A rehearsal must not make a lecture skip them. */
const seenNow = new Set<string>();

/** Plays the motion from the stop before, and ends at this one. */
function moveToStop(next: Run, index: number): void {
  const stops = stopsOf(next);
  const stop = stops[Math.min(index, stops.length - 1)];
  batch(() => {
    showStop(next, index);
    if (stop.metric === null) play(next, stops[index - 1]?.at ?? 0, stop.at);
  });
}

/** Counts the requests for runs and sessions, so that a slow one does not replace what the student has chosen since. */
let requests = 0;

function cancelLoading(): void {
  requests++;
  isLoading.value = false;
}

/** Uses a value at once if it is there, and otherwise when it comes, unless the student has gone elsewhere by then. */
export async function whenLoaded<T>(wanted: T | Promise<T>, use: (loaded: T) => void): Promise<void> {
  const request = ++requests;
  isLoading.value = wanted instanceof Promise;
  try {
    const loaded = wanted instanceof Promise ? await wanted : wanted;
    if (request === requests) use(loaded);
  } catch (error) {
    problem.value = describeError(error);
  }
  if (request === requests) isLoading.value = false;
}

function withRun(wanted: Wanted, use: (loaded: Run) => void): Promise<void> {
  return whenLoaded(knownRun(wanted) ?? loadRun(wanted), use);
}

export function openChapter(chapter: Chapter): Promise<void> {
  const { name, text } = chapter;
  const seed = courseSeed.peek();
  return withRun({ name, text, seed, variant: null, settings: [] }, (loaded) => {
    if (!chapter.watch) {
      enter({ chapter, seed, tab: tabsOf(chapter)[0], origin: { run: loaded, stop: 0 } }, workOf(chapter).shared);
      return;
    }
    seenNow.clear();
    moveToStop(loaded, 0);
    hasChosenStop.value = false;
    // The run has failed before its first stop, and only Details explains that.
    if (!isLesson(loaded)) showDetails();
  });
}

/** Continues from the question with the run of an answer. */
export function choose(current: Run, { variant }: Answer): Promise<void> {
  const firstStop = (loaded: Run) => (questionOf(loaded)?.stop ?? Infinity) + 1;
  return withRun({ ...current.lab, variant }, (loaded) => moveToStop(loaded, firstStop(loaded)));
}

/** Goes to a stop. Those up to the question belong to the run without an answer, if the page can have it. */
export function goToStop(current: Run, index: number): void {
  const question = { ...current.lab, variant: null };
  const stop = questionOf(current)?.stop ?? -1;
  // `not_in` can give an answer's run fewer stops before the question.
  const indexIn = (loaded: Run) => (index === stop ? (questionOf(loaded)?.stop ?? index) : index);
  if (index <= stop && canLoad(question)) withRun(question, (loaded) => showStop(loaded, indexIn(loaded)));
  else showStop(current, index);
}

/** The label and action of the Next button at the current stop. */
export interface Next {
  readonly label: string;
  readonly go: () => void;
}

export function nextOf(current: Run, index: number): Next | null {
  if (index < stopsOf(current).length - 1)
    return { label: label("course.next"), go: () => moveToStop(current, index + 1) };

  // A presenter's remote has only this button, so it also leads through the answers.
  const question = questionOf(current);
  const answers = (question?.answers ?? []).filter(({ variant }) => canLoad({ ...current.lab, variant }));
  const unseen = answers.find(({ variant }) => variant !== current.lab.variant && !seenNow.has(variant));
  if (question !== null && index === question.stop && answers.length > 0)
    return { label: label("course.next"), go: () => choose(current, unseen ?? answers[0]) };
  if (question !== null && unseen !== undefined) {
    const text = label("course.other_answer", { count: answers.length - 1 });
    return { label: text, go: () => goToStop(current, question.stop) };
  }
  return place.value && afterTab(place.value);
}

/** The end of a tab leads to the next tab with its own start, and the end of the last tab to the next chapter. */
export function afterTab(here: Place): Next | null {
  if (here.origin === null) return null;
  const tabs = tabsOf(here.chapter);
  const tab = here.chapter.isBareChallenge && here.tab === "watch" ? tabs.at(-1) : tabs.at(tabs.indexOf(here.tab) + 1);
  if (tab !== undefined && tab !== "watch") return { label: label(`${tab}.next`), go: () => enter({ ...here, tab }) };

  const chapters = course.value;
  const position = chapters.findIndex(({ name }) => name === here.chapter.name);
  const following = position < 0 ? undefined : chapters.at(position + 1);
  if (following !== undefined) return { label: label("course.next_chapter"), go: () => openChapter(following) };
  return chapters.length > 1 ? { label: label("course.all_chapters"), go: showContents } : null;
}

/** The teacher may have removed prompts since the student's last visit. */
export function promptIndex(chapter: Chapter): number {
  return Math.max(0, Math.min(workOf(chapter).prompt, (chapter.type?.length ?? 0) - 1));
}

export function afterPrompt(here: Place): Next | null {
  const prompt = promptIndex(here.chapter) + 1;
  if (!hasOwnStart(here) || prompt >= (here.chapter.type?.length ?? 0)) return afterTab(here);
  return { label: label("course.next"), go: () => changeWork(here.chapter, { prompt }) };
}

/** The first press during a motion skips to its end. */
export function goForward(): void {
  const here = place.peek();
  if (instant.peek() !== null) stopMotion();
  else if (here?.tab === "watch" && here.origin !== null) nextOf(here.origin.run, here.origin.stop)?.go();
  else if (attacksOf(run.peek())?.step(1)) return;
  else if (here !== null) (here.tab === "type" ? afterPrompt(here) : afterTab(here))?.go();
}

export function goBack(): void {
  const here = place.peek();
  if (here === null || attacksOf(run.peek())?.step(-1)) return;
  const { chapter, tab, origin } = here;
  const tabs = tabsOf(chapter);

  if (tab === "watch" && origin !== null && origin.stop > 0) goToStop(origin.run, origin.stop - 1);
  else if (tab === "type" && hasOwnStart(here) && promptIndex(chapter) > 0)
    changeWork(chapter, { prompt: promptIndex(chapter) - 1 });
  else if (tabs.indexOf(tab) > 0) openTab(tabs[tabs.indexOf(tab) - 1]);
  else if (course.peek().length > 1) showContents();
}

export function replay(): void {
  const current = run.peek();
  if (current !== null) moveToStop(current, stopIndex.peek());
}

/** Leaves the course for a lab of the simulator, in Details. */
export async function openLab(name: string): Promise<void> {
  const simulator = runner.peek();
  const scenarios = (await simulator?.scenarios()) ?? [];
  const lab = scenarios.find((scenario) => scenario.name === name);
  if (simulator === null || lab === undefined) return;

  const left = view.peek() === "course" ? "contents" : place.peek();
  const seed = left === null || left === "contents" ? courseSeed.peek() : left.seed;
  await whenLoaded(simulate(simulator, { name, text: lab.text, seed, set: [] }), (loaded) => {
    if ("kind" in loaded) throw new Error(describeFailure(loaded));
    batch(() => {
      stopMotion();
      leftForLab.value = left;
      listScenarios(scenarios.filter(({ folder }) => folder === "labs"));
      show(loaded);
      showDetails();
    });
  });
}
