/** The page's interface to the simulator. */

export interface Request {
  /** The scenario's name: that of its file without `.json`. */
  readonly name: string;
  /** The text of the file. */
  readonly text: string;
  readonly seed: string;
  readonly variant?: string;
  /** Overrides, as `--set` takes them. */
  readonly set: readonly string[];
}

/** Reason for rejecting a scenario. Line and column are 1-based, and absent if the error has no location. */
export interface ScenarioError {
  readonly text: string;
  readonly line?: number;
  readonly column?: number;
  /** The full message, with the source line and a caret under the error. */
  readonly shown: string;
}

export type Outcome =
  | { readonly kind: "film"; readonly film: string }
  | { readonly kind: "refused"; readonly error: ScenarioError }
  /** The simulator stopped on an assertion. */
  | { readonly kind: "crashed"; readonly report: string }
  | { readonly kind: "stopped" };

/** A scenario that comes with the simulator. */
export interface BuiltInScenario {
  readonly folder: string;
  readonly name: string;
  readonly text: string;
}

export interface Runner {
  scenarios(): Promise<readonly BuiltInScenario[]>;
  run(request: Request): Promise<Outcome>;
  /** Aborts the current run. The next run starts a new worker. */
  stop(): void;
}

/** Parses the simulator's response: a film or an error. */
export function parseOutcome(response: string): Outcome {
  if (response.startsWith('{"film"')) return { kind: "film", film: response };
  const { refused, crash } = JSON.parse(response) as { refused?: ScenarioError; crash?: string };
  if (refused !== undefined) return { kind: "refused", error: refused };
  return { kind: "crashed", report: crash ?? "The simulator returned no result." };
}
