/** A student's visit to a Check with a form: asks the simulator, and keeps the run on the screen and the draft. */

import { batch, signal } from "@preact/signals";
import { readFilmText } from "../film/read.ts";
import { play, stopMotion } from "../learn/motion.ts";
import type { ReadyPlace } from "../learn/tabs.ts";
import { changeWork, keepSolution, setOutdated, solutionState, solutionsOf, workOf } from "../learn/work.ts";
import { SessionError } from "../play/connection.ts";
import { describeError } from "../play/session.ts";
import type { Run } from "../run/run.ts";
import { failureOf, type Runner } from "../runner/runner.ts";
import { customScenarios, goTo, previousRun, show } from "../view/state.ts";
import { encodeForUrl } from "../view/url-text.ts";
import type { Calls, FormAnswer, PlaybackStop, Progress, TaskNumbers, TerminalRecipe } from "./protocol.ts";

/** A run with its stops. */
export interface Playback {
  readonly run: Run;
  readonly stops: readonly PlaybackStop[];
}

type Reply<Call extends keyof Calls> = Calls[Call][1] & { readonly playback: Playback | null };

/** The time after which a cancelled request is stopped. */
const PATIENCE_MS = 2000;

const owners = new WeakMap<Run, Attacks>();

/** Returns the visit for which a run was made. While that run is on the screen, the student is in its Check. */
export function attacksOf(shown: Run | null): Attacks | undefined {
  return shown === null ? undefined : owners.get(shown);
}

export class Attacks {
  numbers: TaskNumbers = {};
  readonly playback = signal<Playback | null>(null);
  /** The index of the stop on the screen, or null if the picture is only that of the cluster at work. */
  readonly stop = signal<number | null>(null);
  readonly recipe = signal<TerminalRecipe | null>(null);
  /** Null while the simulator is idle. A picture takes too little time to be shown as work. */
  readonly progress = signal<Progress | "started" | "drawing" | null>(null);
  /** The reason why the last request had no result, or "". */
  readonly refusal = signal("");

  /** Counts the tasks, so that a slow one does not replace what the student has chosen since. */
  private tasks = 0;
  /** The requests that have no response yet. */
  private readonly requests = new Set<Promise<string>>();

  constructor(
    private readonly simulator: Runner,
    readonly place: ReadyPlace,
  ) {}

  /** The chapter with the student's own numbers. */
  private get text(): string {
    return this.place.own.start.text ?? "";
  }

  /** Identifies the student of a personal Check. */
  private get owner(): string {
    return this.place.student === "" ? "" : this.place.own.start.seed;
  }

  /** Sends a request until it is ready. Rejects with a `SessionError`, also if the student has gone on meanwhile. */
  async ask<Call extends keyof Calls>(call: Call, argument: Calls[Call][0]): Promise<Reply<Call>> {
    const task = this.tasks;
    const request = { name: this.place.chapter.name, text: this.text, wants: { [call]: argument } };

    for (;;) {
      const response = await this.send(request);
      const failure = failureOf(response);
      if (task !== this.tasks) throw new SessionError({ kind: "stopped" });
      // The stop was meant for an earlier request.
      if (failure?.kind === "stopped") continue;
      if (failure !== null) throw new SessionError(failure);

      const [head, film] = response.split("\n");
      const { ready, pending } = JSON.parse(head);
      if (ready !== undefined) return { ...ready, playback: film ? this.playbackOf(film, ready.stops) : null };
      this.progress.value = pending;
    }
  }

  /** Does something that asks the simulator, in place of what is in progress. Its error becomes the refusal. */
  async perform(work: () => Promise<void>, progress: "started" | "drawing" = "started"): Promise<void> {
    this.cancel();
    const task = this.tasks;
    this.refusal.value = "";
    this.progress.value = progress;
    try {
      await work();
    } catch (error) {
      if (task === this.tasks) this.refusal.value = describeError(error);
    }
    if (task === this.tasks) this.progress.value = null;
  }

  /** Most requests end in a moment by themselves. To stop one would cost a worker all that it has found so far. */
  cancel(): void {
    const abandoned = [...this.requests];
    setTimeout(() => abandoned.some((it) => this.requests.has(it)) && this.simulator.stop(), PATIENCE_MS);
    this.tasks++;
    this.progress.value = null;
  }

  /** Puts a run on the screen: at its first stop if the student is to watch it. */
  show(playback: Playback, isWatched: boolean): void {
    batch(() => {
      stopMotion();
      previousRun.value = null;
      this.playback.value = playback;
      this.stop.value = isWatched ? 0 : null;
      show(playback.run, { at: playback.stops[0].at, subject: null });
    });
  }

  /** Goes to the next or the previous stop. Returns false if there is none. */
  step(direction: 1 | -1): boolean {
    const playback = this.playback.peek();
    const from = this.stop.peek();
    const to = from === null ? undefined : playback?.stops[from + direction];
    if (playback === null || from === null || to === undefined) return false;

    batch(() => {
      this.stop.value = from + direction;
      goTo(to.at);
      if (direction > 0) play(playback.run, playback.stops[from].at, to.at, "quick");
      else stopMotion();
    });
    return true;
  }

  /** Has an answer marked as `grade` would, and keeps it if it is a solution. Returns the goals that it reaches. */
  async mark(answer: FormAnswer | object): Promise<boolean[]> {
    const { problems } = await this.ask("mark", answer);
    const reached = problems.map((problem) => problem === null);
    const { chapter, own } = this.place;
    if (reached.every(Boolean)) keepSolution(chapter, { task: chapter.name, seed: own.start.seed, form: answer });
    return reached;
  }

  /** Marks the solutions of other editions of the chapter, and keeps the first that solves this edition too. */
  async testOtherEditions(): Promise<void> {
    const { chapter } = this.place;
    if (solutionState(chapter) !== "untested") return;

    for (const { attempt } of solutionsOf(chapter)) {
      if ((await this.mark(attempt.form ?? {})).every(Boolean)) return;
    }
    setOutdated(chapter);
  }

  /** Returns what this student has entered at an earlier visit. It may be damaged, or of another edition. */
  draft<Draft extends object>(): Partial<Draft> {
    const draft = workOf(this.place.chapter).drafts?.[this.owner];
    return typeof draft === "object" && draft !== null ? draft : {};
  }

  keepDraft(draft: object): void {
    const { chapter } = this.place;
    changeWork(chapter, { drafts: { ...workOf(chapter).drafts, [this.owner]: draft } });
  }

  private send(request: object): Promise<string> {
    const response = this.simulator.attack(request);
    this.requests.add(response);
    return response.finally(() => this.requests.delete(response));
  }

  private playbackOf(film: string, stops: readonly PlaybackStop[]): Playback {
    const filmed = readFilmText(film);
    owners.set(filmed, this);
    // In Details, the address of the run holds its scenario.
    encodeForUrl(filmed.lab.text).then((encoded) => customScenarios.set(filmed, encoded));
    return { run: filmed, stops };
  }
}
