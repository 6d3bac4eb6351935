/** The page's interface to the simulator. The crate in apps/play is the other side. */

export interface Request {
  /** The scenario's name: that of its file without `.json`. */
  readonly name: string;
  /** The text of the file. */
  readonly text: string;
  readonly seed: string;
  readonly variant?: string;
  /** Overrides, as `--set` takes them. */
  readonly set: readonly string[];
  /** Changes, as `--what-if` takes them. The film is that of the changed run, and has the comparison. */
  readonly what_if?: readonly string[];
  /** Another run with which the simulator compares one that is no what-if. */
  readonly before?: Request;
}

/** Reason for rejecting a scenario. Line and column are 1-based, and absent if the error has no location. */
export interface ScenarioError {
  readonly text: string;
  readonly line?: number;
  readonly column?: number;
  /** The full message, with the source line and a caret under the error. */
  readonly shown: string;
}

/** The reason why a request has no result. */
export type Failure =
  | { readonly kind: "refused"; readonly error: ScenarioError }
  /** The simulator stopped on an assertion. */
  | { readonly kind: "crashed"; readonly report: string }
  | { readonly kind: "stopped" };

export type Outcome = { readonly kind: "film"; readonly film: string } | Failure;

/** A scenario that comes with the simulator. The folder of those named to `highwater ui` is `given`. */
export interface BuiltInScenario {
  readonly folder: string;
  readonly name: string;
  readonly text: string;
}

export interface FilledChapter {
  readonly text: string;
  readonly seed: string | null;
}

export type Call = "scenarios" | "run" | "play" | "task" | "attack";

/** Carries requests to a simulator: WebAssembly in a worker, or `highwater ui`. */
export interface Transport {
  send(call: Call, body: object): Promise<string>;
  /** Ends the requests in progress, which then get the response `STOPPED`. */
  stop(): void;
}

export const STOPPED = '{"stopped":true}';

export class Runner {
  private catalog: Promise<readonly BuiltInScenario[]> | null = null;

  constructor(private readonly transport: Transport) {}

  scenarios(): Promise<readonly BuiltInScenario[]> {
    this.catalog ??= this.transport.send("scenarios", {}).then((response) => {
      const scenarios: unknown = JSON.parse(response);
      if (Array.isArray(scenarios)) return scenarios;
      this.catalog = null;
      return [];
    });
    return this.catalog;
  }

  async run(request: Request): Promise<Outcome> {
    const response = await this.transport.send("run", request);
    return failureOf(response) ?? { kind: "film", film: response };
  }

  /** Sends a request of a session, and returns the response as it is. */
  play(request: object): Promise<string> {
    return this.transport.send("play", request);
  }

  /** Returns a chapter with the choices and the seed of a student. Without one, it has its first choices and no seed. */
  async task(request: { name: string; text: string; student?: string }): Promise<FilledChapter | Failure> {
    const response = await this.transport.send("task", request);
    return failureOf(response) ?? JSON.parse(response);
  }

  /** Sends a request of a Check with a form, and returns the response as it is. */
  attack(request: object): Promise<string> {
    return this.transport.send("attack", request);
  }

  stop(): void {
    this.transport.stop();
  }
}

/** Returns the failure that a response reports, without parsing a film. */
export function failureOf(response: string): Failure | null {
  if (!/^\{"(refused|crash|stopped)"/.test(response)) return null;
  const { refused, crash } = JSON.parse(response) as { refused?: ScenarioError; crash?: string };
  if (refused !== undefined) return { kind: "refused", error: refused };
  return crash === undefined ? { kind: "stopped" } : { kind: "crashed", report: crash };
}

export function describeFailure(failure: Failure): string {
  if (failure.kind === "stopped") return "It was stopped.";
  return failure.kind === "crashed" ? failure.report : failure.error.shown;
}

/** Returns the title in a scenario's text, without parsing all of it. */
export function titleOf({ name, text }: BuiltInScenario): string {
  const title = /"title"\s*:\s*("(?:[^"\\]|\\.)*")/.exec(text);
  return title === null ? name : String(JSON.parse(title[1]));
}
