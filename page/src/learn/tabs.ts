/**
 * Opens the tabs of a chapter, and gives Try, Type and Check their sessions.
 *
 * Each start has a slot of its own: a stop of Watch, Type, Check, and a cluster that the student has chosen. So no
 * change of tab or stop discards work. Only "Start again" does, and even that leaves a solution, which work.ts keeps.
 *
 * A tab's *own* start is the one that its words describe. On any other, the views leave those words out.
 */

import { batch, computed, effect, signal, untracked } from "@preact/signals";
import { attacksOf } from "../attack/attacks.ts";
import { prepareForm } from "../attack/open.tsx";
import { label } from "../labels.ts";
import { SessionConnection, type Start } from "../play/connection.ts";
import { describeError, FREE_PLAY, Session, sessionOf, type Turn } from "../play/session.ts";
import { PLAIN_SCENARIO, startAt } from "../play/starts.ts";
import type { Run } from "../run/run.ts";
import type { Runner } from "../runner/runner.ts";
import { hidesPasswords, lacksPasswords, runner } from "../view/rerun.ts";
import { revealTab } from "../view/side-pane.tsx";
import { currentSeed, linkTo, run, time, view } from "../view/state.ts";
import { writeUrl } from "../view/url.ts";
import { type Chapter, type ChapterTab, chapterOf, TABS } from "./chapter.ts";
import { knownRun, loadRun } from "./course.ts";
import { play, stopMotion } from "./motion.ts";
import { hasChosenStop, isLoading, problem, showStop, stopIndex, whenLoaded } from "./navigation.ts";
import { ownTask } from "./own-task.ts";
import { stopsOf } from "./stops.ts";
import {
  changeWork,
  homeworkName,
  keepSolution,
  program,
  setFinished,
  setOutdated,
  solutionState,
  solutionsOf,
  workOf,
} from "./work.ts";

/** Where in a chapter the student is. */
export interface Place {
  readonly chapter: Chapter;
  readonly seed: string;
  readonly tab: ChapterTab;
  /** The run and the stop of Watch. Free play has none. */
  readonly origin: { readonly run: Run; readonly stop: number } | null;
}

/** A start, and the slot in which the work on it is stored. */
interface Seat {
  readonly slot: string;
  readonly start: Start;
}

/** A place whose own start is known. In Check, its chapter has the student's own words. */
export interface ReadyPlace extends Place {
  readonly own: Seat;
  /** The name from which that start follows, or "". */
  readonly student: string;
}

/** A place with a session. */
export interface Desk extends ReadyPlace {
  readonly slot: string;
  readonly session: Session;
}

/** The slot of a start that the chapter does not have: another shape, or a run that was continued in Details. */
const CHOSEN = "chosen";

/** The last session that was shown. */
export const desk = signal<Desk | null>(null);

export const place = computed((): Place | ReadyPlace | null => {
  const shown = run.value;
  if (shown === null) return null;
  if (sessionOf(shown) !== undefined) return desk.value;
  const attacks = attacksOf(shown);
  if (attacks !== undefined) return attacks.place;
  return {
    chapter: chapterOf(shown.lab),
    seed: shown.lab.seed,
    tab: "watch",
    origin: { run: shown, stop: stopIndex.value },
  };
});

/** Returns the tabs of a chapter that work in this page. */
export function tabsOf(chapter: Chapter): ChapterTab[] {
  const canPlay = runner.value !== null && !hidesPasswords(chapter);
  return TABS.filter((tab) => chapter[tab] && (tab === "watch" || canPlay));
}

/** Applies a function at once to a value that is there, so that the screen does not wait for it. */
function whenKnown<T, U>(value: T | Promise<T>, use: (known: T) => U): U | Promise<U> {
  return value instanceof Promise ? value.then(use) : use(value);
}

/** Finds the own start of a tab. */
function prepare(simulator: Runner, wanted: Place): ReadyPlace | Promise<ReadyPlace> {
  const { chapter, tab, origin, seed } = wanted;
  const { name, text } = chapter;
  if (origin === null) return ofFreePlay(wanted);
  if (tab === "type") return withSeat(wanted, { slot: `type-${seed}`, start: { seed, text, tab, name } });
  if (tab === "check") {
    return whenKnown(ownTask(simulator, chapter, seed), ({ chapter, text, seed, student }) => {
      const own = { slot: `check-${seed}`, start: { seed, text, tab, name } };
      return { ...wanted, chapter, own, student };
    });
  }

  // The general invitation fits every cluster.
  const { show, note, from } = chapter.try ?? {};
  if (!(show || note || from)) return withSeat(wanted, seatAt(chapter, origin));

  const question = { ...origin.run.lab, variant: null };
  const watched = origin.run.lab.variant === null ? origin.run : (knownRun(question) ?? loadRun(question));
  return whenKnown(watched, (run) => {
    const stop = stopsOf(run).findIndex(({ headline }) => headline === from);
    return withSeat(wanted, seatAt(chapter, { run, stop: Math.max(stop, 0) }));
  });
}

const withSeat = (wanted: Place, own: Seat): ReadyPlace => ({ ...wanted, own, student: "" });

function ofFreePlay(wanted: Place): ReadyPlace {
  const { tab, seed } = wanted;
  // A lab sheet creates its own topics, so the shell of free play begins with an idle cluster.
  const start = tab === "try" ? { seed, text: JSON.stringify(PLAIN_SCENARIO) } : { seed };
  return withSeat(wanted, { slot: `${tab}-${seed}`, start });
}

type Origin = NonNullable<Place["origin"]>;

const slotAt = ({ run, stop }: Origin) => `${run.digest}-${stop}`;

function seatAt(chapter: Chapter, origin: Origin): Seat {
  const { run, stop } = origin;
  return { slot: slotAt(origin), start: startAt(run, chapter.watch ? stopsOf(run)[stop].at : run.end) };
}

/** Returns the slot in which Try continues from the stop of Watch, or null for another tab. */
export function slotOfStop({ tab, origin }: Place): string | null {
  return tab === "try" && origin !== null ? slotAt(origin) : null;
}

/** True unless the student is on a cluster that the words of the tab do not describe. */
export function hasOwnStart(here: Place | Desk): boolean {
  return !("slot" in here) || here.slot === here.own.slot;
}

/** True if a personal Check has no name yet, or was opened for another. */
export function lacksName(here: Place | ReadyPlace): boolean {
  if (!("student" in here)) return false;
  const { tab, chapter, student } = here;
  return tab === "check" && chapter.isPersonal && (student === "" || student !== homeworkName.value);
}

/** True for a tab Type whose prompts need its own cluster. Otherwise Type shares its session with Try. */
function hasPrompts({ tab, chapter }: Place): boolean {
  return tab === "type" && Boolean(chapter.type?.length);
}

/** Opens a tab of the chapter on the screen. Try goes on with the session that the student has worked in. */
export async function openTab(tab: ChapterTab): Promise<void> {
  const here = place.peek();
  if (here === null || (here.tab === tab && !isLoading.peek())) return;
  const wanted = { ...here, tab };
  const followsWatch = tab === "try" && here.tab === "watch" && hasChosenStop.peek();
  const shared = hasPrompts(wanted) ? null : workOf(here.chapter).shared;
  await enter(wanted, followsWatch ? slotOfStop(wanted) : shared);
}

/** Opens a tab with the session of a slot. Without work in that slot, the tab has its own start. */
export async function enter(wanted: Place, slot: string | null = null): Promise<void> {
  const { chapter, tab, origin } = wanted;
  if (!tabsOf(chapter).includes(tab)) return;
  if (tab === "watch") {
    if (origin !== null) showStop(origin.run, origin.stop);
    hasChosenStop.value = false;
    return;
  }

  const simulator = runner.peek();
  if (simulator === null) return;
  let seated: Promise<void> | undefined;
  await whenLoaded(prepare(simulator, wanted), (ready) => {
    const seat = seatOf(ready, slot);
    const hasForm = tab === "check" && ready.chapter.check?.hasForm;
    seated = hasForm ? openForm(simulator, ready) : sitDown(ready, seat.slot, seat.start, "lesson");
  });
  await seated;
}

function openForm(simulator: Runner, wanted: ReadyPlace): Promise<void> {
  return whenLoaded(prepareForm(simulator, wanted), (showForm) => {
    batch(() => {
      problem.value = "";
      showForm();
      view.value = "lesson";
    });
    writeUrl();
  });
}

function seatOf(ready: ReadyPlace, slot: string | null): Seat {
  const { chapter, tab, origin, own } = ready;
  if (slot === null || slot === own.slot || tab === "check") return own;
  if (origin !== null && slot === slotOfStop(ready)) return seatAt(chapter, origin);

  const start = workOf(chapter).sessions[slot]?.start;
  return start === undefined ? own : { slot, start };
}

/** The sessions that were opened since the page was loaded. A deletion of the work replaces the map. */
let sessions = new Map<string, Session>();

/** Shows the session of a slot. With `isFresh`, a new session replaces the work in the slot, if it can start. */
async function sitDown(
  wanted: ReadyPlace,
  slot: string,
  start: Start,
  shownIn: typeof view.value,
  isFresh = false,
): Promise<void> {
  const simulator = runner.peek();
  if (simulator === null) return;
  const { chapter } = wanted;
  const key = JSON.stringify([chapter.name, slot]);
  const inputs = isFresh ? [] : (workOf(chapter).sessions[slot]?.inputs ?? []);
  const known = sessions.get(key);
  const isCurrent = JSON.stringify([known?.start, known?.inputs.peek()]) === JSON.stringify([start, inputs]);

  let notice = "";
  const open = async () => {
    const session = await Session.open(simulator, start, inputs).catch((error: unknown) => {
      if (inputs.length === 0) throw error;
      notice = label("course.not_restored", { reason: describeError(error) });
      return Session.open(simulator, start, []);
    });
    if (start.tab === "check") {
      program.value = session.state.peek().film.program ?? "";
      // If the simulator fails here, the solutions stay untested.
      await testOtherEditions(simulator, chapter, start).catch(() => {});
    }
    return session;
  };

  await whenLoaded(known !== undefined && isCurrent ? known : open(), (session) => {
    const opened = { ...wanted, slot, session };
    sessions.set(key, session);
    batch(() => {
      stopMotion();
      problem.value = notice;
      desk.value = opened;
      session.show();
      view.value = shownIn;
      if (notice === "") store(opened);
    });
    // Storing may have revealed that another tab has deleted the work.
    if (session !== known && sessions.get(key) === session) follow(opened, key);
    writeUrl();
  });
}

/** Marks the solutions of other editions of a chapter, and keeps the first that solves this edition too. */
async function testOtherEditions(simulator: Runner, chapter: Chapter, start: Start): Promise<void> {
  if (["solved", "not_solved"].includes(solutionState(chapter))) return;
  const openedIn = sessions;

  for (const { attempt } of solutionsOf(chapter)) {
    const connection = new SessionConnection(simulator, { ...start, seed: attempt.seed });
    const isSolved = await connection.isSolvedBy(attempt.steps ?? []);
    const isDeleted = sessions !== openedIn;
    if (isDeleted) return;
    if (isSolved) return keepSolution(chapter, attempt);
  }
  setOutdated(chapter);
}

/** Stores a session after each change, and lets the picture move after each turn. */
function follow(opened: Desk, key: string): void {
  const { chapter, session } = opened;
  session.prompts = chapter.type ?? [];
  const openedIn = sessions;
  effect(() => {
    if (session.inputs.value.length > 0 && sessions.get(key) === session) untracked(() => store(opened));
  });
  // The marks can arrive after "Start again" has taken the session out of its slot, and they still count.
  session.marks.subscribe((marks) => {
    const isDeleted = sessions !== openedIn;
    if (marks?.solved && !isDeleted) keepSolution(chapter, marks.attempt);
  });
  session.turn.subscribe((turn) => {
    const here = desk.peek();
    if (turn === null || here === null || sessionOf(run.peek()) !== session || view.peek() !== "lesson") return;
    const state = session.state.peek();
    if (state.end > turn.since && session.pace.peek() === null) play(state, turn.since, state.end, "quick");
    else stopMotion();

    if (here.tab === "try") setFinished(here.chapter, "try");
    if (here.tab === "type" && hasOwnStart(here)) tickPrompt(here.chapter, turn);
  });
}

function store(here: Desk): void {
  const { chapter, slot, session } = here;
  const inputs = session.inputs.peek();
  const isTouched = inputs.length > 0 || slot === CHOSEN;
  const { sessions } = workOf(chapter);

  if (session.start.tab !== "check") {
    const saved = isTouched ? { start: session.start, inputs } : undefined;
    const shared = hasPrompts(here) && hasOwnStart(here) ? workOf(chapter).shared : slot;
    changeWork(chapter, { sessions: { ...sessions, [slot]: saved }, shared });
  } else {
    changeWork(chapter, { sessions: { ...sessions, [slot]: { inputs } } });
  }
}

/** Ticks the prompt that a command answers: the one on the screen, or the next one if the student is ahead. */
function tickPrompt(chapter: Chapter, { inputs: [input], answered }: Turn): void {
  const prompts = chapter.type ?? [];
  const work = workOf(chapter);
  const prompt = work.typed.includes(work.prompt) ? work.prompt + 1 : work.prompt;
  if (input.kind !== "lines") return;

  if (answered.includes(prompt)) {
    changeWork(chapter, { prompt, typed: [...new Set([...work.typed, prompt])] });
  }
  const { typed } = workOf(chapter);
  if (prompts.every(({ type }, index) => type === "" || typed.includes(index))) setFinished(chapter, "type");
}

export async function startAgain(): Promise<void> {
  const here = desk.peek();
  if (here === null) return;
  if (here.tab === "type" && hasOwnStart(here)) changeWork(here.chapter, { prompt: 0, typed: [] });
  await sitDown(here, here.slot, here.session.start, view.peek(), true);
}

export async function reshape(start: Start): Promise<void> {
  const here = desk.peek();
  if (here !== null) await sitDown(here, CHOSEN, start, view.peek(), true);
}

export function hasChosenCluster({ slot }: Desk): boolean {
  return slot === CHOSEN;
}

/** Discards the sessions in memory. Whatever they still do is not stored. */
export function dropSessions(): void {
  sessions = new Map();
  desk.value = null;
}

/** Free play is a chapter that has only Try and Type. */
export function freePlay(tab: ChapterTab, seed = currentSeed()): Place {
  const controls = ["kill", "stop", "power", "pause", "cut", "acks", "elect", "cluster"];
  const text = JSON.stringify({ chapter: { try: { controls }, type: {} } });
  return { chapter: chapterOf({ name: FREE_PLAY, text }), seed, tab, origin: null };
}

export async function openFreePlay(seed = currentSeed(), link = new URLSearchParams()): Promise<void> {
  const wanted = freePlay(link.get("tab") === "type" ? "type" : "try", seed);
  // Details shows a failure to start in this tab.
  revealTab("shell");
  await enter(wanted, link.has("tab") || link.has("seed") ? link.get("work") : workOf(wanted.chapter).shared);
}

/** Starts free play in Details, from the playhead of a run. */
export async function continueRun(from: Run): Promise<void> {
  if (lacksPasswords(from)) return;
  await sitDown(ofFreePlay(freePlay("try")), CHOSEN, startAt(from, time.peek()), "details", true);
}

export async function startIdle(): Promise<void> {
  const wanted = ofFreePlay(freePlay("type"));
  await sitDown(wanted, wanted.own.slot, wanted.own.start, "details", true);
}

/** Returns the URL fragment of a tab. It names the start of the session, and the browser's storage has the rest. */
export function linkToTab(here: ReadyPlace | Desk): string {
  const { origin, seed, tab } = here;
  const slot = "slot" in here ? here.slot : here.own.slot;
  const link =
    origin === null
      ? new URLSearchParams({ lab: FREE_PLAY, seed })
      : linkTo(origin.run, stopsOf(origin.run)[origin.stop].at);
  link.set("view", "lesson");
  link.set("tab", tab);
  if (slot !== (slotOfStop(here) ?? here.own.slot)) link.set("work", slot);
  return link.toString();
}
