/**
 * The internal state of a small cluster, as the films of lessons and sessions record it.
 * `docs/schemas/film.schema.json` describes it.
 */

import type { Lasting } from "./details.ts";
import type { Column } from "./format.ts";

export type TimerKind =
  | "broker_session"
  | "replica_lag"
  | "group_session"
  | "rebalance"
  | "quorum_fetch"
  | "quorum_election"
  | "request"
  | "delivery";

/** A timer that is running out from `since` to `until`. Timers that healthy traffic keeps renewing are not listed. */
export interface FilmTimer extends Lasting {
  readonly kind: TimerKind;
  /** The process that runs the timer, such as the controller for a broker's session. */
  readonly owner: string;
  /** The process whose time runs out: the silent broker, follower or consumer. Otherwise the owner. */
  readonly process: string;
  readonly partition?: number;
  readonly started: number;
  readonly deadline: number;
  readonly setting: string;
}

/** A link in a chain of causes. */
export interface FilmCause {
  /** `CauseKind` of the crate `reports`, in snake case. */
  readonly kind: string;
  /** The process, topic or group that the link is about. */
  readonly actor?: string;
  readonly setting?: string;
  readonly value?: string;
  /** `no_leader` and `only_replica`: the brokers that could lead. `cut`: the two ends. */
  readonly nodes?: readonly string[];
  /** `below_min_isr` and `no_quorum`: how many there are, and how many are needed. */
  readonly count?: number;
  readonly needs?: number;
  /** The time at which the timer of `setting` expires. */
  readonly deadline?: number;
}

/** Why something waits, at a stop of a lesson or at the end of a session's film. */
export interface FilmWait {
  readonly at: number;
  /** `partition`: it has no working leader, or its high watermark is held, whether or not a client waits for it. */
  readonly kind: "message" | "consumer" | "partition" | "quorum";
  /** The producer or the consumer. */
  readonly process?: string;
  /** The `number` of each waiting message, as in `names`. */
  readonly numbers?: readonly number[];
  readonly partition?: number;
  /** The first link is what it waits for, and each further link is the reason for the one before. */
  readonly causes: readonly FilmCause[];
}

/** The requests of one kind from the node `process` are held back. */
export interface FilmHold extends Lasting {
  readonly process: string;
  readonly api: string;
}

/** The state, from `at` on, of the partition of `__consumer_offsets` that has a group's offsets. */
export interface FilmOffsetsPartition {
  readonly at: number;
  readonly group: string;
  /** The partition's number in its topic. */
  readonly number: number;
  /** -1 for none. */
  readonly leader: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

export interface FilmMechanism {
  readonly timers?: readonly FilmTimer[];
  readonly waits?: readonly FilmWait[];
  readonly holds?: readonly FilmHold[];
  readonly offsets_partitions?: readonly FilmOffsetsPartition[];
  /** From `at` on, a replica's messages below `offset` are on its disk. Before its first row, none are. */
  readonly flushed?: Readonly<Record<"at" | "process" | "partition" | "offset", Column>>;
  /** From `at` on, a producer gives its new messages these `acks`. Before, it has those in `clients`. */
  readonly acks_changes?: readonly { readonly at: number; readonly process: string; readonly acks: string }[];
}
