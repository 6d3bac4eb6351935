/** Runs a scenario in the page and shows it beside the previous run. */

import { batch, signal } from "@preact/signals";
import { readFilmText } from "../film/read.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import type { BuiltInScenario, Outcome, Request, Runner } from "../runner/runner.ts";
import { currentSubject, customScenarios, previousRun, run, show, time } from "./state.ts";
import { decodeFromUrl, encodeForUrl } from "./url-text.ts";

/** Null if the page has no simulator or the browser has no WebAssembly. */
export const runner = signal<Runner | null>(null);
export const running = signal(false);
/** Reason why the last run produced no film. */
export const runError = signal<Exclude<Outcome, { kind: "film" }> | null>(null);
/** True if the last run was a what-if branch; its error then appears there instead of in the editor. */
export const branching = signal(false);
/** A run received as a link or homework, and whether its digest matches the sender's. */
export const sharedRun = signal<{ readonly run: Run; readonly same: boolean } | null>(null);

/** Simulates a scenario and shows the result. For a branch, `at` is the time of the change. */
export async function rerun(simulator: Runner, request: Request, at?: Micros): Promise<void> {
  if (running.peek()) return;
  [running.value, runError.value, sharedRun.value] = [true, null, null];
  branching.value = at !== undefined;
  try {
    const outcome = await simulator.run(request);
    if (outcome.kind !== "film") {
      runError.value = outcome;
      return;
    }
    const next = readFilmText(outcome.film);
    const last = run.peek();
    const sameLab = last !== null && last.lab.name === next.lab.name;
    const builtIn = (await simulator.scenarios()).some(({ text }) => text === request.text);
    if (!builtIn) customScenarios.set(next, await encodeForUrl(request.text));
    batch(() => {
      previousRun.value = sameLab ? last : null;
      // Keep the subject and the playhead, so that the two runs can be compared.
      show(next, sameLab ? { at: at ?? time.peek(), subject: currentSubject.peek() } : undefined);
    });
    // The button may be far below the picture.
    scrollTo({ top: 0 });
  } catch (error) {
    runError.value = { kind: "crashed", report: error instanceof Error ? error.message : String(error) };
  } finally {
    running.value = false;
  }
}

/** Runs the linked scenario, or the default lab, in a page that has a simulator but no film. */
export async function runFirst(simulator: Runner, link: URLSearchParams): Promise<void> {
  const scenarios = await simulator.scenarios();
  const lab = scenarios.find(({ name }) => name === DEFAULT_LAB) ?? scenarios[0];
  if (lab === undefined) throw new Error("The simulator of this page cannot start. Open the page in a newer browser.");
  await runShared(
    simulator,
    (await requestFromLink(link, scenarios)) ?? { ...lab, seed: "7", set: [] },
    link.get("digest"),
  );
}

/** Runs the linked scenario unless it is already shown. */
export async function runLinked(simulator: Runner, link: URLSearchParams): Promise<void> {
  if (!link.has("lab")) return;
  const shown = run.peek();
  const linked = { name: link.get("lab") ?? "", seed: link.get("seed") ?? "7", set: link.getAll("set") };
  const variant = link.has("variant") ? { variant: link.get("variant") ?? "" } : {};
  // Most links refer to the current run and need no simulator.
  const digest = link.get("digest");
  if (shown !== null && !link.has("text") && matchesRequest(shown, { ...linked, ...variant, text: shown.lab.text })) {
    compareDigest(digest);
    return;
  }
  const request = await requestFromLink(link, await simulator.scenarios());
  if (request !== null && (shown === null || !matchesRequest(shown, request)))
    await runShared(simulator, request, digest);
}

/** Runs a shared scenario and compares its digest with the sender's. */
export async function runShared(simulator: Runner, request: Request, digest: string | null): Promise<void> {
  await rerun(simulator, request);
  if (runError.peek() === null) compareDigest(digest);
}

function compareDigest(digest: string | null): void {
  const current = run.peek();
  if (current !== null && digest !== null) sharedRun.value = { run: current, same: current.digest === digest };
}

/** Builds a request from a link. An invalid seed falls back to the default. */
async function requestFromLink(link: URLSearchParams, scenarios: readonly BuiltInScenario[]): Promise<Request | null> {
  const name = link.get("lab");
  const packed = link.get("text");
  const text =
    packed === null ? scenarios.find((scenario) => scenario.name === name)?.text : await decodeFromUrl(packed);
  if (name === null || text === undefined || text === null) return null;
  const seed = link.get("seed") ?? "";
  const variant = link.get("variant");
  const rest = variant === null ? {} : { variant };
  return { name, text, seed: /^\d+$/.test(seed) ? seed : "7", set: link.getAll("set"), ...rest };
}

function matchesRequest({ lab }: Run, { name, text, seed, set, variant }: Request): boolean {
  const [actual, requested] = [lab.settings, set].map((settings) => settings.join("\n"));
  return (
    lab.name === name &&
    lab.text === text &&
    lab.seed === seed &&
    actual === requested &&
    lab.variant === (variant ?? null)
  );
}

const DEFAULT_LAB = "kill-broker-1";
