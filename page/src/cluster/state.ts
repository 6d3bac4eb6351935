/** A snapshot of one or more clusters and their clients: all that the cluster view draws. */

import type { TimerKind } from "../film/mechanism.ts";
import type { Micros } from "../run/spans.ts";

export type Status = "running" | "starting" | "stopping" | "paused" | "dead" | "stopped";

export interface ClusterState {
  readonly nodes: readonly NodeState[];
  readonly partitions: readonly PartitionState[];
  readonly producers: readonly ProducerState[];
  readonly consumers: readonly ConsumerState[];
  readonly groups: readonly GroupState[];
  /** Clients that are neither producers nor consumers: mirrors, programs. */
  readonly others?: readonly { readonly name: string; readonly status: Status; readonly kind: string }[];
  readonly links: readonly LinkFault[];
  /** Records on the network. Only slow playback has them. */
  readonly flights?: readonly Flight[];
  /** The time of the snapshot, if it is of a run. */
  readonly at?: Micros;
  /** The timer that expires first comes first. */
  readonly timers?: readonly TimerState[];
  /** True if replicas and clients have `letters`, which are then drawn in place of bars and counts. */
  readonly hasLetters?: boolean;
}

export interface TimerState {
  readonly kind: TimerKind;
  /** The node or client whose time runs out. */
  readonly process: string;
  readonly setting: string;
  readonly started: Micros;
  readonly deadline: Micros;
}

/** A message of a small run, which looks the same in the producer, the logs and the consumer. */
export interface Letter {
  /** The value of the message's record. */
  readonly name: string;
  /** The name as a cell shows it. */
  readonly label: string;
  /** Messages with the same key have one colour, and so have those without a key that were sent together. */
  readonly colour: number;
  readonly key: string | null;
}

/** A letter in one place. One that is `pending` is above the high watermark, or waits at a client. */
export interface Chip {
  readonly letter: Letter;
  readonly state: "settled" | "pending" | "lost";
  /** True if the consumer, or its group, has processed the message before. */
  readonly isRepeat?: boolean;
  /** True if it was sent with acks=0, so that the producer only takes it as delivered. */
  readonly isAssumed?: boolean;
}

/** The most that a log of a topic holds during the whole run, so that letters keep their places between stops. */
export interface LetterRoom {
  readonly cells: number;
  readonly dropped: number;
  /** In characters. */
  readonly labelLength: number;
  readonly keyLength: number;
}

export interface NodeState {
  /** Unique among nodes and clients. */
  readonly name: string;
  /** Unique within its cluster. */
  readonly id: number;
  /** Absent if there is only one cluster. */
  readonly cluster?: string;
  readonly rack?: string;
  readonly broker: boolean;
  /** Absent if the node is no controller. */
  readonly controller?: "active" | "voter" | "observer";
  readonly status: Status;
  /** True if it is dead because its power has failed. */
  readonly lostPower?: boolean;
  readonly fenced?: boolean;
  /** Other faults in force, in a few words each: `disk full`, `clock is off`. */
  readonly faults?: readonly string[];
  /** The APIs of its requests that are held back. */
  readonly held?: readonly string[];
}

export interface PartitionState {
  /** `purchases-0`, or `dc1/purchases-0` if there are several clusters. Unique. */
  readonly name: string;
  readonly topic: string;
  readonly cluster?: string;
  /** A node id. */
  readonly leader: number | null;
  readonly epoch?: number;
  readonly isr: readonly number[];
  readonly minIsr?: number;
  readonly replicas: readonly ReplicaState[];
  /** The leader's; without a leader, the last one known. */
  readonly highWatermark?: number;
  /** The highest high watermark that any replica has had so far. */
  readonly highestWatermark?: number;
  /** The leader's earlier high watermark, if it has lost records from its disk and has not led since. */
  readonly watermarkBeforeLoss?: number;
  /** Present only while an open transaction keeps it below the high watermark. */
  readonly lastStableOffset?: number;
  /** Ranges of open and aborted transactions, sorted. */
  readonly transactions?: readonly (OffsetRange & { readonly state: "open" | "aborted" })[];
  /** True for a partition of `__consumer_offsets`. Its logs and its epoch are unknown. */
  readonly holdsOffsets?: boolean;
  /** Present if its replicas have `letters`. */
  readonly room?: LetterRoom;
}

/** The offsets from `first` up to, but not including, `next`. */
export interface OffsetRange {
  readonly first: number;
  readonly next: number;
}

export interface EpochRange extends OffsetRange {
  readonly epoch: number;
}

export interface ReplicaState {
  /** A node id. */
  readonly broker: number;
  /** Absent if it is unknown, as for a real broker that is down. */
  readonly log?: LogState;
  /** True if the broker acts as the leader although the controller has chosen another one. */
  readonly staleLeader?: boolean;
  readonly letters?: {
    /** By offset, without those that compaction or retention has removed. */
    readonly cells: readonly (Chip & { readonly offset: number; readonly epoch: number })[];
    /** The lost messages that it has had and dropped. */
    readonly dropped: readonly Chip[];
  };
}

export interface LogState {
  readonly start: number;
  /** The next offset to be written. */
  readonly end: number;
  /** The records from this offset on are not on the disk yet. Absent if that is unknown. */
  readonly flushed?: number;
  /** The leader epochs in which the records were written, sorted. */
  readonly epochs?: readonly EpochRange[];
  /** The last removal of records from the end: a truncation, or a power loss, or a wiped or restored disk. */
  readonly truncated?: OffsetRange & { readonly byDisk?: boolean };
  /** Compaction has left `kept` records below the offset `next`. */
  readonly compacted?: { readonly next: number; readonly kept: number };
  /** Returns the record at an offset, if it is known. The view asks only for the last few. */
  readonly recordAt?: (offset: number) => RecordState | undefined;
}

/** Keys and values may be any text of any length: the view shortens them and replaces control characters. */
export interface RecordState {
  readonly key?: string | null;
  readonly value?: string | null;
  /** Present if the record is a transaction marker. */
  readonly marker?: "commit" | "abort";
  /** True if compaction has removed it. */
  readonly removed?: boolean;
}

export interface ProducerState {
  readonly name: string;
  readonly status: Status;
  /** `0`, `1` or `all`. */
  readonly acks?: string;
  readonly acknowledged: number;
  /** Messages without a result. */
  readonly waiting: number;
  /** Messages whose send ended with an error, except those that `indefinite` counts. */
  readonly failed: number;
  /** Messages whose send ended with an error although they may be in the log. */
  readonly indefinite?: number;
  /** Acknowledged messages that the leader's log no longer has. */
  readonly lost: number;
  /** Messages that were sent more than once. */
  readonly retried?: number;
  /** Why the waiting messages wait: `broker-1 is dead`, `NOT_ENOUGH_REPLICAS`. */
  readonly waitsFor?: string;
  /** The error of the last message that failed. */
  readonly error?: string;
  /** With acks=0, a message counts as acknowledged once it is sent. */
  readonly letters?: Readonly<Record<"acknowledged" | "waiting" | "failed", readonly Chip[]>>;
  /** True if it has never run so far. */
  readonly awaitsStart?: boolean;
}

export interface ConsumerState {
  readonly name: string;
  readonly status: Status;
  readonly cluster?: string;
  readonly group?: string;
  readonly isolation?: "read_committed" | "read_uncommitted";
  /** The partitions that it reads, by name, each with the next offset to be read if that is known. */
  readonly positions: readonly { readonly partition: string; readonly offset: number | null }[];
  readonly received?: number;
  /** What it has received, in a small run that has bars. */
  readonly read?: readonly Letter[];
  /** The node that it last fetched records from, if that is a follower. */
  readonly readsFrom?: string;
  /** The error with which it has failed. */
  readonly error?: string;
  readonly letters?: {
    /** True if processing takes time in this run. */
    readonly isSlow: boolean;
    readonly showsKeys?: boolean;
    readonly processed: readonly Chip[];
    readonly working: readonly Chip[];
    /** Those that it had received, and not processed, when it ended. */
    readonly abandoned: readonly Chip[];
  };
  /** True if it has never run so far. */
  readonly awaitsStart?: boolean;
}

export interface GroupState {
  readonly name: string;
  readonly cluster?: string;
  /** As Kafka names it: `Stable`, `PreparingRebalance`, `Empty`. */
  readonly state: string;
  /** The name of a node. */
  readonly coordinator?: string;
  /** The partition of `__consumer_offsets` that has its commits, and whose leader is its coordinator. */
  readonly offsetsPartition?: PartitionState;
  readonly committed: readonly { readonly partition: string; readonly offset: number }[];
  /** Records that the group has processed more than once. */
  readonly repeated?: number;
  /** Records that the group has passed without processing them. */
  readonly skipped?: number;
}

/** A fault of the network between two nodes or clients, by name. */
export interface LinkFault {
  readonly from: string;
  readonly to: string;
  readonly kind: "cut" | "slow";
  /** True if only the direction from `from` to `to` is affected. */
  readonly oneWay?: boolean;
}

export interface Flight {
  readonly from: string;
  readonly to: string;
  /** From 0 to 1. */
  readonly progress: number;
}

/** What a user asks for in the menu of a node or client. `target` and `other` are names. */
export type Act =
  | { readonly kind: "kill" | "stop" | "power_loss" | "pause" | "resume" | "start"; readonly target: string }
  /** `isolate` cuts the target off from all others; `heal` ends its link faults. */
  | { readonly kind: "isolate" | "heal"; readonly target: string }
  | { readonly kind: "cut"; readonly target: string; readonly other: string };

/** An act that only a session of the simulator takes. There, the `target` of any act may also be `rack:NAME`. */
export type SessionAct =
  | { readonly kind: "cut_from_nodes" | "cut_responses" | "slow" | "wipe"; readonly target: string }
  | { readonly kind: "heal_link"; readonly target: string; readonly other: string }
  | { readonly kind: "hold" | "release"; readonly target: string; readonly api: string };
