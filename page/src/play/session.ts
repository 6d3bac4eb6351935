/** Sessions: clusters that the user controls by hand. The film of a session so far is shown like any run. */

import { batch, signal } from "@preact/signals";
import { readFilmText } from "../film/read.ts";
import { label } from "../labels.ts";
import { commandToRepeat } from "../lesson/homework.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { subjectKey } from "../run/subject.ts";
import { describeFailure, type Runner } from "../runner/runner.ts";
import { runError } from "../view/rerun.ts";
import { save } from "../view/save.ts";
import { showTab } from "../view/side-pane.tsx";
import { currentSubject, customScenarios, followedName, playing, previousRun, run, show, time } from "../view/state.ts";
import { encodeForUrl } from "../view/url-text.ts";
import {
  type Input,
  type Outcome,
  type PromptRule,
  type Screen,
  SessionConnection,
  SessionError,
  type SessionScenario,
  type Start,
} from "./connection.ts";
import type { Marks } from "./marks.ts";
import { presentSubject } from "./subject.ts";

/** The name of a session's scenario, also in links. */
export const FREE_PLAY = "free-play";
/** The terminal keeps this many characters. */
const MAX_TRANSCRIPT = 200_000;

/** The number of inputs that are not done yet, without those of the clock. */
export const pending = signal(0);

/** What the user did last. */
export interface Turn {
  /** The end of the session before it. */
  readonly since: Micros;
  readonly inputs: readonly Input[];
  readonly outcome: Outcome;
  /** The indexes of the prompts that it answers. */
  readonly answered: readonly number[];
}

/** A function is called when its turn has come, so that two quick clicks do not send one letter twice. */
export type Inputs = readonly Input[] | ((state: Run) => readonly Input[]);

const owners = new WeakMap<Run, Session>();

/** Returns the session of which a run is a state. */
export function sessionOf(shown: Run | null): Session | undefined {
  return shown === null ? undefined : owners.get(shown);
}

export function isSession(shown: Run | null): boolean {
  return sessionOf(shown) !== undefined;
}

export class Session {
  /** The latest state, whether it is shown or not. */
  readonly state;
  /** With `start`, these give the same session again. */
  readonly inputs = signal<readonly Input[]>([]);
  readonly turn = signal<Turn | null>(null);
  /** What has happened since that turn began, and what waits now. */
  readonly news;
  /** The reason why the last click had no effect, or "". */
  readonly refusal = signal("");
  /** The ticks of the session's task, if it has one. */
  readonly marks = signal<Marks | null>(null);
  readonly transcript = signal("");
  readonly prompt = signal("$ ");
  /** Path and contents of the file that is being edited. */
  readonly editing = signal<Screen["edit"]>(null);
  /** The speed at which time passes by itself, or null. */
  readonly pace = signal<number | null>(null);
  /** The prompts that a typed command may answer. */
  prompts: readonly PromptRule[] = [];

  /** The speed that the shell's command `pace` has set. */
  private shellPace: number | null;
  /** The latest state as a scenario file, once that is known. */
  private saved: SessionScenario | null = null;
  private queue: Promise<unknown> = Promise.resolve();

  /** Starts a session, and repeats the inputs of an earlier visit. Rejects with a `SessionError`. */
  static async open(simulator: Runner, start: Start, inputs: readonly Input[]): Promise<Session> {
    const connection = new SessionConnection(simulator, start);
    const session = new Session(connection, start, await connection.apply([]));
    if (inputs.length > 0) {
      session.update(inputs, { ...(await connection.apply(inputs)), edit: null });
      session.pace.value = null;
    }
    await session.mark();
    return session;
  }

  private constructor(
    private readonly connection: SessionConnection,
    readonly start: Start,
    screen: Screen,
  ) {
    this.state = signal(this.own(readFilmText(screen.film)));
    this.news = signal(screen.news);
    this.prompt.value = screen.prompt;
    this.shellPace = screen.pace;
  }

  /** Puts the present state on the screen. */
  show(): void {
    batch(() => {
      previousRun.value = null;
      runError.value = null;
      followedName.value = "";
      currentSubject.value = null;
      showState(this.state.peek(), this.state.peek().end);
    });
  }

  /** Applies what the user has typed or clicked, after all earlier inputs. */
  async perform(wanted: Inputs): Promise<void> {
    pending.value = pending.peek() + 1;
    await this.enqueue(async () => {
      const before = this.state.peek();
      const inputs = typeof wanted === "function" ? wanted(before) : wanted;
      const screen = await this.connection.apply(inputs, this.prompts);
      const { outcome, answered } = screen;

      batch(() => {
        const state = this.update(inputs, screen);
        this.refusal.value = screen.error ?? "";
        if (outcome !== "refused") this.turn.value = { since: before.end, inputs, outcome, answered };
        if (sessionOf(run.peek()) === this) showState(state, state.end);
      });
      for (const [name, text] of screen.files) save(name, "application/json", text);
      await this.mark();
    });
    pending.value = pending.peek() - 1;
  }

  /** Lets time pass for the running clock. */
  pass(ms: number): Promise<void> {
    return this.enqueue(async () => {
      const inputs: Input[] = [{ kind: "pass", ms }];
      const screen = await this.connection.apply(inputs);

      batch(() => {
        // The user may have moved the playhead while the request was on its way.
        const follows = time.peek() >= this.state.peek().end;
        const state = this.update(inputs, screen);
        if (sessionOf(run.peek()) === this) showState(state, follows ? state.end : time.peek());
      });
      await this.mark();
    });
  }

  async completions(line: string): Promise<readonly string[]> {
    let found: readonly string[] = [];
    await this.enqueue(async () => {
      found = await this.connection.completions(line);
    });
    return found;
  }

  /** Gives the latest state its digest and its link. A session that cannot be saved says so when the user tries to. */
  settle(): Promise<void> {
    return this.enqueue(() => this.fetchScenario().catch(() => {}));
  }

  /** Returns the latest state with the text of its scenario and its digest, or null if it cannot be saved. */
  async finished(): Promise<Run | null> {
    await this.enqueue(() => this.fetchScenario());
    if (this.saved === null) return null;

    const state = this.state.peek();
    const scenario = { ...state.film.scenario, text: this.saved.redacted ?? this.saved.text };
    return { ...state, lab: { ...state.lab, text: this.saved.text }, film: { ...state.film, scenario } };
  }

  print(text: string): void {
    if (text !== "") this.transcript.value = (this.transcript.peek() + text).slice(-MAX_TRANSCRIPT);
  }

  private enqueue(work: () => Promise<void>): Promise<void> {
    const done = this.queue.then(work).catch((error: unknown) => {
      const isStopped = error instanceof SessionError && error.failure.kind === "stopped";
      this.print(isStopped ? `^C\n${label("type.stopped")}\n` : `${describeError(error)}\n`);
      if (!isStopped) this.refusal.value = describeError(error);
    });
    this.queue = done;
    return done;
  }

  private async mark(): Promise<void> {
    if (this.start.tab === "check") this.marks.value = await this.connection.mark();
  }

  /** Takes over a response, and returns the new state. */
  private update(inputs: readonly Input[], screen: Screen): Run {
    this.inputs.value = [...this.inputs.peek(), ...inputs];
    this.print(screen.output);
    this.news.value = screen.news;
    this.prompt.value = screen.prompt;
    if (screen.edit !== null) this.editing.value = screen.edit;
    if (screen.pace !== this.shellPace) this.pace.value = screen.pace;
    if (inputs.some(({ kind }) => kind === "back")) this.pace.value = null;
    this.shellPace = screen.pace;
    this.saved = null;

    // Without a cluster, the picture stays that of the last one.
    this.state.value = this.own(screen.film === "" ? this.state.peek() : readFilmText(screen.film));
    return this.state.peek();
  }

  private own(film: Run): Run {
    const state = { ...film, lab: { ...film.lab, seed: this.start.seed }, digest: "", reproduce: "" };
    owners.set(state, this);
    return state;
  }

  private async fetchScenario(): Promise<void> {
    if (this.saved !== null) return;
    const before = this.state.peek();
    this.saved = await this.connection.scenario();

    const state = { ...before, digest: this.saved.digest, reproduce: commandToRepeat(before) };
    owners.set(state, this);
    customScenarios.set(state, await encodeForUrl(this.saved.text));
    batch(() => {
      this.state.value = state;
      if (run.peek() === before) run.value = state;
    });
  }
}

export function describeError(error: unknown): string {
  if (error instanceof SessionError) return describeFailure(error.failure);
  return error instanceof Error ? error.message : String(error);
}

/** Returns a run with the text of its scenario and its digest, or null for a session that cannot be saved. */
export async function finished(shown: Run): Promise<Run | null> {
  const session = sessionOf(shown);
  if (session === undefined) return shown;
  const whole = await session.finished();
  if (whole === null) showTab("shell");
  return whole;
}

/** The subject that the page has chosen itself. Another one is the user's, and stays. */
let automaticSubject = "";

function showState(state: Run, at: number): void {
  const shown = run.peek();
  const subject = currentSubject.peek();
  const isChosen = shown !== null && subject !== null && subjectKey(shown, subject) !== automaticSubject;
  if (at === state.end) playing.value = false;
  show(state, { at, subject: isChosen ? subject : null });
  if (isChosen) return;

  currentSubject.value = presentSubject(state) ?? currentSubject.peek();
  const next = currentSubject.peek();
  if (next !== null) automaticSubject = subjectKey(state, next);
}
