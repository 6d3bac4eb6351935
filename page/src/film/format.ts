/**
 * The film's file format, described in `docs/schemas/film.schema.json`.
 * Only the fields that the page reads are declared.
 */

import type { FilmDetails } from "./details.ts";
import type { FilmFinding } from "./findings.ts";
import type { FilmMechanism } from "./mechanism.ts";
import type { Outage, ReplicaStates, Story, TriedChange } from "./story.ts";

/** A delta-encoded column: each entry is the difference from the previous value. */
export type Column = readonly number[];

export interface FilmFact {
  readonly at: number;
  readonly kind: string;
  readonly who?: string;
  readonly cluster?: string;
  readonly text?: string;
  readonly tone?: "good" | "bad" | "plain";
  readonly cause?: number;
  readonly partition?: number;
  readonly leader?: number;
  readonly epoch?: number;
  readonly replicas?: readonly number[];
  readonly isr?: readonly number[];
  readonly elr?: readonly number[];
  readonly reason?: string;
  readonly event?: string;
  readonly votes?: readonly number[];
  readonly active?: boolean;
  readonly broker?: number;
  readonly from?: number;
  readonly to?: number;
  readonly count?: number;
  readonly since?: number;
  readonly group?: string;
  readonly state?: string;
  readonly generation?: number;
  readonly members?: readonly { readonly client: string; readonly partitions: readonly number[] }[];
  readonly partitions?: readonly number[];
  readonly client?: string;
  readonly member?: string;
  readonly why?: string;
  readonly id?: string;
  readonly violation?: number;
  readonly resource?: string;
  readonly name?: string;
  readonly value?: string | null;
  readonly topic?: string;
  readonly exists?: boolean;
  readonly verb?: string;
}

export interface Film extends FilmDetails, FilmMechanism {
  readonly film: number;
  /** The version and the build of Highwater. */
  readonly program?: string;
  readonly scenario: {
    readonly name: string;
    readonly title: string;
    readonly about?: string | null;
    readonly variant?: string | null;
    readonly seed: number;
    readonly set?: readonly string[];
    readonly changed_text?: string;
    readonly text: string;
  };
  /** Present only if the nodes were Apache Kafka. */
  readonly kafka?: {
    readonly version: string;
    readonly later_versions?: readonly string[];
    readonly jars?: readonly string[];
    readonly skipped_checkers: readonly string[];
  };
  readonly digest: string;
  readonly verdict: string;
  /** The verdict as the terminal prints it, and the rest of that line. Older films lack both, and `findings`. */
  readonly verdict_label?: string;
  readonly verdict_text?: string;
  readonly findings?: readonly FilmFinding[];
  readonly why?: string | null;
  readonly results?: Results;
  /** The comparison with the original run, or with the run before an edit. */
  readonly what_if?: {
    readonly changes: readonly string[];
    readonly headline: string;
    readonly original_digest: string;
    readonly rows: readonly { readonly name: string; readonly original: string; readonly what_if: string }[];
  };
  readonly reproduce: string;
  readonly end: number;
  readonly processes: readonly string[];
  readonly nodes: readonly {
    readonly name: string;
    readonly id: number;
    readonly roles: readonly string[];
    readonly rack?: string | null;
    readonly cluster?: string;
  }[];
  readonly clients: readonly {
    readonly name: string;
    readonly kind: string;
    readonly processes: readonly string[];
    readonly group?: string | null;
    readonly topics: readonly string[];
    readonly acks?: string;
    readonly isolation?: string;
    readonly cluster?: string;
  }[];
  readonly partitions: readonly {
    readonly topic: string;
    readonly partition: number;
    readonly replicas: readonly number[];
    readonly cluster?: string;
  }[];
  readonly fates: readonly string[];
  /** `held` is null for a step that was not reached. */
  readonly steps?: readonly {
    readonly index: number;
    readonly verb: string;
    readonly at_seconds: number;
    readonly held: boolean | null;
    readonly detail: string;
  }[];
  readonly violations: readonly FilmViolation[];
  readonly facts: readonly FilmFact[];
  readonly appends: Readonly<Record<"at" | "process" | "partition" | "first" | "last" | "epoch", Column>>;
  readonly ends: Readonly<Record<"at" | "process" | "partition" | "offset", Column>>;
  readonly starts?: Readonly<Record<"at" | "process" | "partition" | "offset", Column>>;
  readonly watermarks?: Readonly<Record<"at" | "process" | "partition" | "offset", Column>>;
  readonly compactions?: Readonly<Record<"at" | "process" | "partition" | "first" | "last", Column>>;
  readonly links?: readonly {
    readonly kind: "cut" | "slow";
    readonly from: readonly string[];
    readonly to: readonly string[];
    readonly one_way: boolean;
    readonly since: number;
    readonly until: number | null;
  }[];
  readonly faults?: readonly {
    readonly process: string;
    readonly kind: "disk" | "clock";
    readonly text: string;
    readonly since: number;
    readonly until: number | null;
  }[];
  readonly voters?: readonly { readonly at: number; readonly cluster?: string; readonly voters: readonly number[] }[];
  readonly reads: Readonly<Record<"at" | "process" | "partition" | "first" | "last", Column>>;
  readonly markers: Readonly<Record<"at" | "process" | "partition" | "offset" | "commit" | "producer", Column>>;
  /** Absent in films written by older versions, as are `story` and the column `producer` of `markers`. */
  readonly transactional?: Readonly<Record<"at" | "process" | "partition" | "first" | "last" | "producer", Column>>;
  readonly story?: Story;
  /** In the order of `partitions`. */
  readonly replica_states?: readonly ReplicaStates[];
  /** When each message whose fate is "lost" was lost, in the order of `messages`. `highwater page` adds it to older films. */
  readonly loss_times?: Column;
  /** The result of the experiments on an unmet expectation, or on a cluster that did not recover. */
  readonly proof?: { readonly text: string | null };
  readonly outages?: readonly Outage[];
  readonly messages: Readonly<
    Record<"process" | "number" | "partition" | "offset" | "made" | "answered" | "fate", Column> & {
      /** Absent in films written by older versions. */
      readonly key?: Column;
    }
  >;
  readonly apis: Readonly<Record<string, string>>;
  readonly frames: Readonly<Record<"sent" | "taken" | "from" | "to" | "api" | "answer" | "bytes", Column>>;
  /** Written last, so it is missing from a truncated file. */
  readonly complete: boolean;
}

export interface FilmViolation {
  readonly name: string;
  readonly at_seconds: number;
  readonly subject: string;
  readonly cluster?: string;
  readonly promised: boolean;
  readonly reason?: string | null;
  readonly explanation: string;
  readonly count: number;
  readonly proof?: { readonly text: string | null };
  readonly remedy?: TriedChange | null;
}

/** The part of a film's `results` that the page uses. `docs/reference/json.md` describes it. */
export interface Results {
  readonly summary?: string;
  readonly invariants?: readonly Record<"name" | "kind" | "condition" | "outcome" | "summary", string>[];
  readonly ledger?: Record<"acknowledged" | "lost", number>;
  readonly clients?: Record<
    string,
    Record<"acked" | "lost" | "duplicated" | "failed" | "indefinite", number> & {
      readonly latency_ms: Record<"p50" | "max", number> | null;
    }
  >;
  readonly groups?: Record<string, Record<"reprocessed" | "missed", number | null>>;
}
