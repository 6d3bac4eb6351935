/** Runs a scenario in the page and shows it beside the previous run. */

import { batch, signal } from "@preact/signals";
import { shorten } from "../cluster/text.ts";
import { readFilmText } from "../film/read.ts";
import { wholeCourse } from "../learn/course.ts";
import { openFreePlay } from "../learn/tabs.ts";
import { commandToRepeat } from "../lesson/homework.ts";
import { FREE_PLAY, isSession } from "../play/session.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import type { BuiltInScenario, Failure, Request, Runner } from "../runner/runner.ts";
import { createBranch, type WhatIfAction } from "../scenario/branch.ts";
import { branchRequest, isSameRequest, requestOf } from "../scenario/changes.ts";
import { currentSubject, customScenarios, followedName, playing, previousRun, run, show, time } from "./state.ts";
import { decodeFromUrl, encodeForUrl } from "./url-text.ts";

/** Null if the page has no simulator, holds a run on Apache Kafka, or the browser has no WebAssembly. */
export const runner = signal<Runner | null>(null);
export const running = signal(false);
/** Reason why the last run produced no film. */
export const runError = signal<Failure | null>(null);
/** A run received as a link or a file, and whether its digest matches the sender's. */
export const sharedRun = signal<{ readonly run: Run; readonly same: boolean } | null>(null);

/** The run that each branch, switch or variant was made from. */
const sources = new WeakMap<Run, Run>();
/** The run that was shown beside each of them. A what-if stands beside its original, whatever it was made from. */
const neighbours = new WeakMap<Run, Run>();

/** Simulates a scenario and shows the result, at `at` if that is given. Returns null if there is no result. */
export async function rerun(simulator: Runner, request: Request, at?: Micros, source?: Run): Promise<Run | null> {
  if (running.peek()) return null;
  [running.value, runError.value, sharedRun.value, playing.value] = [true, null, null, false];
  try {
    const last = run.peek();
    const sameLab = last !== null && last.lab.name === request.name;
    const isWhatIf = (request.what_if ?? []).length > 0;
    const before = isWhatIf ? await originalOf(simulator, request) : sameLab && !isSession(last) ? last : null;
    if (before !== null && "kind" in before) {
      runError.value = before;
      return null;
    }

    const next = await simulate(
      simulator,
      isWhatIf || before === null ? request : { ...request, before: requestOf(before) },
    );
    if ("kind" in next) {
      runError.value = next;
      return null;
    }

    if (source !== undefined) sources.set(next, source);
    if (source !== undefined && before !== null) neighbours.set(next, before);
    batch(() => {
      previousRun.value = before;
      if (!sameLab) followedName.value = "";
      // Keep the subject and the playhead, so that the two runs can be compared.
      show(next, sameLab ? { at: at ?? time.peek(), subject: currentSubject.peek() } : undefined);
    });
    return next;
  } catch (error) {
    runError.value = { kind: "crashed", report: error instanceof Error ? error.message : String(error) };
    return null;
  } finally {
    running.value = false;
  }
}

/** Returns the run that a what-if changes, which is usually on the screen already. */
async function originalOf(simulator: Runner, whatIf: Request): Promise<Run | Failure> {
  const request = { ...whatIf, what_if: [] };
  const shown = [run.peek(), previousRun.peek()].find((it) => it !== null && matchesRequest(it, request));
  return shown ?? simulate(simulator, request);
}

/** Simulates a scenario without showing it. */
export async function simulate(simulator: Runner, request: Request): Promise<Run | Failure> {
  const outcome = await simulator.run(request);
  if (outcome.kind !== "film") return outcome;

  const { text } = request;
  const read = readFilmText(outcome.film);
  // A film hides passwords, which the next change needs.
  const result = { ...read, lab: { ...read.lab, text } };
  if ((await namedScenarios(simulator)).some((known) => known.text === text)) return result;
  // Only the file that the page saves has this text.
  const custom = { ...result, reproduce: commandToRepeat(result) };
  customScenarios.set(custom, await encodeForUrl(text));
  return custom;
}

/** Runs a changed form of a run, and shows the two side by side. */
export async function change(from: Run, request: Request, at?: Micros): Promise<void> {
  const simulator = runner.peek();
  if (simulator !== null && !lacksPasswords(from)) await rerun(simulator, request, at, from);
}

/** Runs what happens if something else is done at the playhead. */
export function branch(from: Run, action: WhatIfAction): Promise<void> {
  const { scenario, at } = createBranch(from, time.peek(), action);
  return change(from, branchRequest(from, scenario), at);
}

export const hidesPasswords = ({ text }: { text: string }) => text.includes("[hidden]");

/** True, and says so, for a recording whose scenario would run with all passwords alike. */
export function lacksPasswords({ lab }: Run): boolean {
  if (!hidesPasswords({ text: lab.changedText ?? lab.text })) return false;
  const text = "A film holds no passwords, so it cannot be changed. Choose its lab or file in the tab Scenario.";
  runError.value = { kind: "refused", error: { text, shown: text } };
  return true;
}

/** Returns the runs of a series of changes that have led to this one, the latest first. */
export function earlierRuns(changed: Run): Run[] {
  const source = sources.get(changed);
  return source === undefined ? [] : [source, ...earlierRuns(source)];
}

/** Undoes the last change. */
export function takeBack(): void {
  const shown = run.peek();
  const earlier = (shown === null ? undefined : sources.get(shown)) ?? previousRun.peek();
  if (earlier !== null) returnTo(earlier);
}

/** Shows an earlier run again. If that was a change too, it stands beside the same run as then. */
export function returnTo(earlier: Run): void {
  batch(() => {
    previousRun.value = neighbours.get(earlier) ?? null;
    show(earlier, { at: time.peek(), subject: currentSubject.peek() });
  });
}

/** Runs the linked scenario, or else the first one, in a page that has a simulator but no film. */
export async function runFirst(simulator: Runner, link: URLSearchParams): Promise<void> {
  const scenarios = await simulator.scenarios();
  const lab =
    scenarios.find(({ folder }) => folder === "given") ??
    scenarios.find(({ name }) => name === DEFAULT_LAB) ??
    scenarios[0];
  if (lab === undefined) throw new Error("The simulator of this page cannot start. Open the page in a newer browser.");
  await runLinked(simulator, link);
  if (run.peek() === null && runError.peek() === null) await rerun(simulator, { ...lab, seed: seedOf(link), set: [] });
}

/** Runs the linked scenario unless it is already shown. */
export async function runLinked(simulator: Runner, link: URLSearchParams): Promise<void> {
  if (!link.has("lab")) return;
  if (link.get("lab") === FREE_PLAY && !link.has("text")) return openFreePlay(seedOf(link), link);
  const shown = run.peek();
  const linked = {
    name: link.get("lab") ?? "",
    seed: link.get("seed") ?? "7",
    set: link.getAll("set"),
    what_if: link.getAll("what_if"),
  };
  const variant = link.has("variant") ? { variant: link.get("variant") ?? "" } : {};
  // Most links refer to the current run and need no simulator.
  const digest = link.get("digest");
  if (shown !== null && !link.has("text") && matchesRequest(shown, { ...linked, ...variant, text: shown.lab.text })) {
    compareDigest(digest);
    return;
  }
  const request = await requestFromLink(link, await namedScenarios(simulator));
  if (request === null) reportMissing(link);
  else if (shown === null || !matchesRequest(shown, request)) await runShared(simulator, request, digest);
}

/** The run that is shown in place of one that a link has asked for, and the reason. */
export const substitute = signal<{ readonly run: Run; readonly reason: string } | null>(null);

/** Says that the run on the screen is not that of a link, if the link names another lab or has changes. */
export function reportMissing(link: URLSearchParams): void {
  const [shown, name] = [run.peek(), link.get("lab")];
  if (shown === null || name === null || (name === shown.lab.name && !link.has("text"))) return;
  const reason = !link.has("text")
    ? `This page has no lab named ${shorten(name, 60)}.`
    : runner.peek() === null
      ? "The link needs a page with the simulator."
      : "The link is damaged. Perhaps only a part of it was copied.";
  substitute.value = { run: shown, reason };
}

/** Runs a shared scenario and compares its digest with the sender's. */
export async function runShared(simulator: Runner, request: Request, digest: string | null): Promise<void> {
  if ((await rerun(simulator, request)) !== null) compareDigest(digest);
}

function compareDigest(digest: string | null): void {
  const current = run.peek();
  if (current !== null && digest !== null) sharedRun.value = { run: current, same: current.digest === digest };
}

type NamedScenario = Pick<BuiltInScenario, "name" | "text">;

/** Returns what a link can name. The teacher's edition of a chapter comes before the simulator's own. */
async function namedScenarios(simulator: Runner): Promise<NamedScenario[]> {
  return [...wholeCourse.peek(), ...(await simulator.scenarios())];
}

/** Builds a request from a link. */
async function requestFromLink(link: URLSearchParams, scenarios: readonly NamedScenario[]): Promise<Request | null> {
  const name = link.get("lab");
  const packed = link.get("text");
  const text =
    packed === null ? scenarios.find((scenario) => scenario.name === name)?.text : await decodeFromUrl(packed);
  if (name === null || text === undefined || text === null) return null;
  const variant = link.get("variant");
  const rest = variant === null ? {} : { variant };
  return { name, text, seed: seedOf(link), set: link.getAll("set"), what_if: link.getAll("what_if"), ...rest };
}

/** An invalid seed falls back to the default. */
export function seedOf(link: URLSearchParams): string {
  return /^\d+$/.exec(link.get("seed") ?? "")?.[0] ?? "7";
}

function matchesRequest(shown: Run, request: Request): boolean {
  return isSameRequest(requestOf(shown), request);
}

export const DEFAULT_LAB = "kill-broker-1";
