/** What has happened in a part of a run, and what waits at its end. `news` in sim/story computes it. */

/** The kind is the end of a label's key. The other fields fill its placeholders. */
export interface NewsStatement {
  readonly kind: string;
  readonly names: readonly string[];
  /** How often the same thing has happened. */
  readonly times?: number;
}

/** Losses and essential changes must be shown. A minor change matters less than that something waits. */
export interface NewsChange extends NewsStatement {
  readonly rank: "loss" | "essential" | "major" | "minor";
}

/** Each list begins with its most important statement. */
export interface News {
  readonly changes: readonly NewsChange[];
  /** Who waits, in a few words. */
  readonly summary: NewsStatement | null;
  /** What each message waits for. */
  readonly reasons: readonly NewsStatement[];
  /** What partitions and consumers wait for, the faults behind all waits, and the timers that run. */
  readonly details: readonly NewsStatement[];
}
