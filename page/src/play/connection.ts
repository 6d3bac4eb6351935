/**
 * A session in the simulator. The simulator keeps it alive between inputs; if it is gone there, it is rebuilt from the
 * inputs so far, which give the same cluster again.
 */

import type { Act, SessionAct } from "../cluster/state.ts";
import type { News } from "../film/news.ts";
import { type Failure, failureOf, type Runner } from "../runner/runner.ts";
import type { Marks } from "./marks.ts";

/** `Input` in apps/play describes these. */
export type Input =
  | Act
  | SessionAct
  | {
      readonly kind: "send";
      readonly target: string;
      readonly name: string;
      readonly key?: string;
      readonly partition?: number;
    }
  | { readonly kind: "acks"; readonly target: string; readonly acks: string }
  | { readonly kind: "preferred_election"; readonly topic?: string; readonly partition?: number }
  /** `disk` is true if the picture shows what is on disk, so that a flush is a change. */
  | { readonly kind: "next_change"; readonly disk?: boolean }
  | { readonly kind: "lines"; readonly text: string }
  | { readonly kind: "interrupt" | "end_of_input" }
  | { readonly kind: "edited"; readonly path: string; readonly text: string }
  | { readonly kind: "pass" | "wait"; readonly ms: number }
  | { readonly kind: "back"; readonly ms?: number }
  | {
      readonly kind: "topic";
      readonly name: string;
      readonly partitions: number;
      readonly replicas: number;
      readonly min_isr: number;
    }
  | {
      readonly kind: "message";
      readonly topic: string;
      readonly key: string;
      readonly value: string;
      readonly acks: string;
    }
  | { readonly kind: "producer"; readonly topic: string; readonly rate: number; readonly acks: string }
  | { readonly kind: "min_isr"; readonly topic: string; readonly min_isr: number }
  | { readonly kind: "unclean_election"; readonly topic: string; readonly partition: number }
  | { readonly kind: "consumer"; readonly topic: string; readonly group: string };

export interface Start {
  readonly seed: string;
  /** A scenario, after whose steps the session begins. Without one, it begins with an idle cluster. */
  readonly text?: string;
  /** Starts this tab of the chapter in `text`, in place of its steps. */
  readonly tab?: "type" | "check";
  /** The name of that chapter, under which `grade` finds its task. */
  readonly name?: string;
}

/** A prompt of the tab Type, with the keys of a chapter's file. */
export interface PromptRule {
  readonly type: string;
  readonly prints: readonly string[];
}

/** `Outcome` in apps/play describes these. */
export type Outcome = "done" | "undone" | "nothing_to_undo" | "unchanged" | "refused" | "failed";

/** The state of a session after an input, and what the input has caused. */
export interface Screen {
  readonly output: string;
  readonly prompt: string;
  /** Name and contents of the files that `save` has written. */
  readonly files: readonly (readonly [string, string])[];
  /** Path and contents of the file that `edit` has opened. */
  readonly edit: readonly [string, string] | null;
  readonly pace: number | null;
  /** That of the last input. */
  readonly outcome: Outcome;
  /** Why the last input has not worked, if it was a click or a form. */
  readonly error: string | null;
  /** The indexes of the prompts that the last input answers. */
  readonly answered: readonly number[];
  /** What has happened since the last turn began. A refused click and a tick of the clock begin no turn. */
  readonly news: News;
  /** "" while there is no cluster. */
  readonly film: string;
}

export interface SessionScenario {
  readonly text: string;
  /** The text as a film has it, if it has passwords to hide. */
  readonly redacted?: string | null;
  readonly digest: string;
}

export class SessionError extends Error {
  constructor(readonly failure: Failure) {
    super(failure.kind);
  }
}

/** The server takes requests of up to 1 MiB, and a character has up to 3 bytes. */
const MAX_BATCH_CHARS = 200_000;
const GONE = '{"gone":true}';

/** Its methods reject with a `SessionError`, and an input that fails has no effect. Call one at a time. */
export class SessionConnection {
  private name: string | null = null;
  private readonly inputs: Input[] = [];

  constructor(
    private readonly runner: Pick<Runner, "play">,
    private readonly start: Start,
  ) {}

  async apply(inputs: readonly Input[], rules: readonly PromptRule[] = []): Promise<Screen> {
    const prompts = rules.map(({ type, prints }) => ({ type, prints }));
    const response = await this.request({ inputs, prompts });
    this.inputs.push(...inputs);
    const end = response.indexOf("\n");
    return { ...JSON.parse(response.slice(0, end)), film: response.slice(end + 1) };
  }

  /** Returns the session as a scenario file, and the digest of a run of it. */
  async scenario(): Promise<SessionScenario> {
    return JSON.parse(await this.request({ wants: "scenario" }));
  }

  /** Returns the ticks of a session that has started with the tab "check". */
  async mark(): Promise<Marks> {
    return JSON.parse(await this.request({ wants: "mark" }));
  }

  /** Returns true if these steps, in place of the session's own, solve its task. */
  async isSolvedBy(steps: readonly unknown[]): Promise<boolean> {
    return JSON.parse(await this.request({ wants: { mark_steps: steps } })).solved;
  }

  async completions(line: string): Promise<readonly string[]> {
    return JSON.parse(await this.request({ wants: { completions: line } })).completions;
  }

  private async request(body: object): Promise<string> {
    for (;;) {
      this.name ??= await this.rebuild();
      const response =
        this.name === null ? GONE : await this.send({ ...body, session: this.name, after: this.inputs.length });
      if (response !== GONE) return response;
      this.name = null;
    }
  }

  /** Returns the name of a new session that has had all inputs, or null if that one was lost too. */
  private async rebuild(): Promise<string | null> {
    // A request that was given up may still be at work on the old name.
    const session = `${Date.now()}-${Math.random()}`;
    await this.send({ session, start: this.start, wants: "nothing" });
    for (let after = 0; after < this.inputs.length;) {
      let [end, chars] = [after + 1, JSON.stringify(this.inputs[after]).length];
      for (; end < this.inputs.length; end++) {
        chars += JSON.stringify(this.inputs[end]).length;
        if (chars > MAX_BATCH_CHARS) break;
      }
      if ((await this.send({ session, after, inputs: this.inputs.slice(after, end), wants: "nothing" })) === GONE)
        return null;
      after = end;
    }
    return session;
  }

  private async send(request: object): Promise<string> {
    const response = await this.runner.play(request);
    const failure = failureOf(response);
    if (failure !== null) throw new SessionError(failure);
    return response;
  }
}
