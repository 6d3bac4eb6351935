/** The requests and responses of a Check with a form. apps/play/src/form.rs is the other side. */

import type { News } from "../film/news.ts";
import type { Micros } from "../run/spans.ts";

export interface Design {
  readonly brokers: number;
  readonly racks: number;
  readonly replicas: number;
  readonly min_isr: number;
  readonly acks: "0" | "1" | "all";
  readonly unclean: boolean;
}

/** "none" says that no design meets the requirement. */
export type DesignAnswer = Design | "none";

/** What a hand-in has for such a Check. */
export type FormAnswer =
  | { readonly designs: readonly DesignAnswer[] }
  | { readonly seeds: readonly number[] }
  | { readonly invariant: string };

export type FaultKind = "kill" | "stop" | "pause" | "power_off" | "wipe" | "rack" | "cut";

export interface FaultBudget {
  readonly kinds: readonly FaultKind[];
  readonly faults: number;
}

export interface Requirement {
  readonly no_loss: FaultBudget;
  readonly no_outage: FaultBudget;
  readonly max_outage_seconds: number;
  readonly max_brokers: number;
}

/** A moment at which the picture of a run waits for the student. */
export interface PlaybackStop {
  readonly at: Micros;
  /** What the scenario has just done, unless it has only waited. */
  readonly action: string | null;
  /** What has happened since the stop before. */
  readonly news: News;
}

/** A scenario file, and the commands that do with it what the page has done. */
export interface TerminalRecipe {
  readonly file: string;
  readonly text: string;
  readonly commands: readonly string[];
}

export type Progress =
  | { readonly stage: "design"; readonly faults: number; readonly share: number }
  | { readonly stage: "others"; readonly failed: number; readonly of: number };

export type Breach = { readonly faults: number; readonly plan: string } & (
  | { readonly kind: "loss" | "stop" }
  | { readonly kind: "outage"; readonly seconds: number }
);

/** What all plans with one number of faults have done. */
export interface LevelResult extends FaultBudget {
  readonly plans: number;
  readonly loses: boolean;
  /** Null if writes have stopped until a repair. */
  readonly outage_seconds: number | null;
}

export type DesignResult = { readonly solved: boolean } & (
  | { readonly result: "fails"; readonly breach: Breach }
  | {
      readonly result: "holds";
      readonly levels: readonly LevelResult[];
      readonly latency_ms: number;
      readonly has_cheaper: boolean;
    }
  | { readonly result: "some_exists" | "none_exists" }
);

export interface SeedRun {
  readonly seed: number;
  readonly digest: string;
  /** The name of the invariant, and what was found. */
  readonly broken: readonly [string, string] | null;
}

export interface InvariantSweep {
  readonly faulty: readonly SeedRun[];
  readonly repaired: readonly SeedRun[];
}

/** For each goal, why it is not reached, or null. */
export interface Mark {
  readonly problems: readonly (string | null)[];
}

/** A design task has `requirements`, and the others have seeds. */
export interface TaskNumbers {
  readonly requirements?: readonly Requirement[];
  readonly first_seed?: number;
  readonly last_seed?: number;
}

/** For each request, its argument and its result. */
export interface Calls {
  task: [null, TaskNumbers];
  picture: [{ part: number; design: Design }, { recipe: TerminalRecipe }];
  attack: [{ part: number; answer: DesignAnswer }, DesignResult];
  seed: [number, { run: SeedRun; recipe: TerminalRecipe }];
  sweep: [string, { sweep: InvariantSweep; recipe: TerminalRecipe }];
  /** A stored answer may be of any shape. */
  mark: [FormAnswer | object, Mark];
}
