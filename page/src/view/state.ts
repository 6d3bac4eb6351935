/** View state. Rendering depends only on these signals. */

import { batch, computed, signal } from "@preact/signals";
import { withFindings } from "../run/findings.ts";
import { findMessage } from "../run/messages.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import {
  allMoments,
  bestSubject,
  initialTime,
  keyMoments,
  laneSubject,
  lanesOfMessage,
  type Subject,
  subjectKey,
  subjectsOf,
} from "../run/subject.ts";
import { requestOf } from "../scenario/changes.ts";
import { firstDifference } from "../scenario/difference.ts";
import { openTab, projectorDetails } from "./side-pane.tsx";
import { AUTOMATIC } from "./speeds.ts";

/** The list of chapters, a tab of a chapter, or the detailed view. */
export const view = signal<"course" | "lesson" | "details">("details");
export const run = signal<Run | null>(null);
/** The previous run, shown for comparison. */
export const previousRun = signal<Run | null>(null);
/** URL-encoded scenario texts of runs whose scenario is not built in. */
export const customScenarios = new WeakMap<Run, string>();
export const currentSubject = signal<Subject | null>(null);
export const time = signal<Micros>(0);
export const playing = signal(false);
export const speed = signal(AUTOMATIC);
/** True at speeds at which single requests can be seen travelling. */
export const slowMotion = computed(() => (speed.value.factor ?? 1) <= 0.01);
/** Projector mode: larger text, light colours, no footer. */
export const projector = signal(false);
/** True if everything after the playhead is hidden, so that a class can guess. */
export const covered = signal(false);
/** The name of the message that is followed, as it was typed. */
export const followedName = signal("");

/** Time at which the two compared runs diverge. */
export const divergence = computed(() =>
  run.value === null || previousRun.value === null ? null : firstDifference(previousRun.value, run.value),
);

export const followedMessage = computed(() => {
  const current = run.value;
  return current === null || followedName.value === "" ? null : findMessage(current.messages, followedName.value);
});

export const moments = computed(() => {
  const [current, subject] = [run.value, currentSubject.value];
  return current === null || subject === null ? [] : withFindings(current, keyMoments(current, subject));
});

/** Initial view of a run; null fields use the default. */
export interface InitialView {
  readonly at: Micros | null;
  readonly subject: Subject | null;
}

export function show(next: Run, { at, subject }: InitialView = { at: null, subject: null }): void {
  batch(() => {
    const old = run.value;
    const key = subject === null ? null : subjectKey(old ?? next, subject);
    run.value = next;
    currentSubject.value = subjectsOf(next).find((subject) => subjectKey(next, subject) === key) ?? bestSubject(next);
    goTo(at ?? (currentSubject.value === null ? next.end : initialTime(next, currentSubject.value)));
  });
}

/** Applies a URL fragment to the view. A missing or invalid subject or time is ignored. */
export function applyLink(link: URLSearchParams): void {
  const current = run.value;
  if (current === null) return;
  const subject = subjectsOf(current).find((subject) => subjectKey(current, subject) === link.get("show"));
  if (
    subject !== undefined &&
    currentSubject.value !== null &&
    subjectKey(current, subject) !== subjectKey(current, currentSubject.value)
  ) {
    currentSubject.value = subject;
    goTo(initialTime(current, subject));
  }
  const at = Number.parseFloat(link.get("t") ?? "");
  if (Number.isFinite(at)) goTo(at * 1e6);
  if (link.has("show")) followedName.value = link.get("follow") ?? "";
  else follow(link.get("follow") ?? "");
}

/** Follows the message with this name, and shows its partition and its steps. An empty name ends following. */
export function follow(name: string): void {
  batch(() => {
    followedName.value = name;
    if (followedMessage.value === null) return;
    openTab.value = "why";
    const partition = run.value?.messages.partition[followedMessage.value] ?? -1;
    const lane = run.value === null ? undefined : lanesOfMessage(run.value, followedMessage.value)[0];
    if (lane !== undefined) selectSubject(laneSubject(lane));
    else if (partition >= 0) selectSubject({ kind: currentSubject.value?.kind === "logs" ? "logs" : "isr", partition });
  });
}

export function toggleProjector(): void {
  batch(() => {
    projector.value = !projector.value;
    projectorDetails.value = false;
  });
}

export function selectSubject(next: Subject): void {
  currentSubject.value = next;
}

export function goTo(at: Micros): void {
  time.value = Math.round(Math.min(run.value?.end ?? 0, Math.max(0, at)));
}

/** Moves to the next or previous key moment, or to any timeline event if `every` is set. */
export function stepPlayhead(forward: boolean, every: boolean): void {
  const current = run.value;
  if (current === null) return;
  playing.value = false;
  const stops = every ? allMoments(current) : moments.value;
  const next = forward ? stops.find((at) => at > time.value) : stops.findLast((at) => at < time.value);
  if (next !== undefined) goTo(next);
}

/** Returns the seed with which another scenario is run. */
export function currentSeed(): string {
  return run.peek()?.lab.seed ?? "7";
}

/** Returns the parameters with which a page that has a simulator reproduces a run, at a moment. */
export function linkTo(linked: Run, at: Micros): URLSearchParams {
  const { name, seed, variant, set, what_if = [] } = requestOf(linked);
  const parts = new URLSearchParams({ t: String(at / 1e6), lab: name, seed });
  if (variant !== undefined) parts.set("variant", variant);
  for (const setting of set) parts.append("set", setting);
  for (const change of what_if) parts.append("what_if", change);
  const text = customScenarios.get(linked);
  if (text !== undefined) parts.set("text", text);
  return parts;
}

/** URL fragment that restores the current view. */
export const link = computed(() => {
  if (view.value === "course") return "view=course";
  const current = run.value;
  const subject = currentSubject.value;
  if (current === null || subject === null) return "";
  const [moment, ...rest] = linkTo(current, time.value);
  const parts = new URLSearchParams([moment, ["show", subjectKey(current, subject)], ...rest]);
  if (followedName.value !== "") parts.set("follow", followedName.value);
  if (view.value === "lesson") parts.set("view", "lesson");
  return parts.toString();
});
