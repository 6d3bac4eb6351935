/** The page's model of a run: the contents of a film, arranged for drawing. */

import type { FilmFinding } from "../film/findings.ts";
import type { Film, FilmFact } from "../film/format.ts";
import type { ReplicaRole } from "../film/story.ts";
import type { Frames } from "./frames.ts";
import type { Log } from "./logs.ts";
import type { Messages } from "./messages.ts";
import type { Quorum } from "./quorum.ts";
import type { Read } from "./reads.ts";
import { type Micros, type Span, spanAt } from "./spans.ts";
import type { Marker } from "./transactions.ts";

export type ProcessStatus = "runs" | "dead" | "paused" | "stopped";
export type Tone = "good" | "bad" | "plain";

/** Leader and ISR of a partition. */
export interface Leadership {
  readonly leader: number | null;
  readonly epoch: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  readonly elr: readonly number[];
}

export interface Partition {
  readonly index: number;
  readonly topic: string;
  readonly number: number;
  /** `purchases-0` */
  readonly name: string;
  /** The name of its cluster, or "" if the scenario has no `clusters`. */
  readonly cluster: string;
  /** All brokers that had a replica at some time. */
  readonly brokers: readonly number[];
  readonly history: readonly Span<Leadership>[];
  /** The times at which its topic was deleted. */
  readonly deletions: readonly Micros[];
}

/** A node or a client. */
export interface Process {
  readonly name: string;
  /** The id of a node; a client has none. */
  readonly id: number | null;
  readonly status: readonly Span<ProcessStatus>[];
  /** The times at which it ended. `status` omits those at which it was started again at once. */
  readonly exits: readonly Micros[];
}

export interface ClusterNode extends Process {
  /** Ids are unique only within a cluster. */
  readonly cluster: string;
}

export interface Client extends Process {
  readonly kind: string;
  readonly group: string | null;
  readonly topics: readonly string[];
}

/** State and partition assignment of a consumer group. */
export interface Ownership {
  readonly state: string;
  readonly generation: number;
  readonly owners: ReadonlyMap<number, string>;
}

export interface Group {
  readonly name: string;
  readonly history: readonly Span<Ownership>[];
  /** All partitions that were ever assigned to a member. */
  readonly partitions: readonly number[];
  /** Names of all past and present members. */
  readonly members: readonly string[];
}

/** An event on the timeline. */
export interface Fact {
  readonly index: number;
  readonly at: Micros;
  readonly kind: string;
  readonly who: string;
  readonly text: string;
  readonly tone: Tone;
  readonly partition: number | null;
  readonly group: string | null;
  /** Index of the fact that caused this one. */
  readonly cause: number | null;
  /** The fact as stored in the film, with its kind-specific fields. */
  readonly raw: FilmFact;
}

/** One event of the report, which may consist of many violations and outages. */
export interface Finding extends FilmFinding {
  /** The moment of the harm, which may be long before a check has seen it. */
  readonly at: Micros;
  /** The key of the subject whose picture shows it. */
  readonly subject: string | null;
}

/** What one checker has seen. */
export interface Violation {
  readonly name: string;
  readonly at: Micros;
  readonly subject: string;
  readonly cluster: string;
  readonly promised: boolean;
  readonly reason: string;
  readonly explanation: string;
  readonly count: number;
}

/** The scenario and parameters of a run. */
export interface Lab {
  readonly name: string;
  readonly title: string;
  readonly about: string;
  readonly variant: string | null;
  /** A string, because a JavaScript number cannot hold all 64-bit seeds. */
  readonly seed: string;
  readonly settings: readonly string[];
  /** The text with the variant and the settings applied, if a setting is given by its name. */
  readonly changedText?: string;
  readonly text: string;
}

/** The verbs of steps that only wait or look, though a command may do more. */
export const PASSIVE_VERBS = ["wait", "expect", "command"];

export interface ExecutedStep {
  readonly verb: string;
  readonly from: Micros;
  readonly to: Micros;
  readonly held: boolean;
  /** Processes that the step acted on. */
  readonly targets: readonly string[];
}

export interface Run {
  /** The document from which the run was read. */
  readonly film: Film;
  readonly lab: Lab;
  readonly steps: readonly ExecutedStep[];
  readonly digest: string;
  readonly verdict: string;
  readonly why: string | null;
  readonly reproduce: string;
  readonly end: Micros;
  readonly nodes: readonly ClusterNode[];
  readonly clients: readonly Client[];
  /** One for each cluster. */
  readonly quorums: readonly Quorum[];
  readonly partitions: readonly Partition[];
  readonly groups: readonly Group[];
  readonly facts: readonly Fact[];
  readonly logs: readonly Log[];
  readonly messages: Messages;
  readonly frames: Frames;
  readonly reads: readonly Read[];
  readonly markers: readonly Marker[];
  readonly violations: readonly Violation[];
  /** The gravest first. */
  readonly findings: readonly Finding[];
}

export function hasFailed(run: Run): boolean {
  return run.verdict !== "pass";
}

/** Returns the node with this id in the cluster of a partition. */
export function nodeOf(run: Run, { cluster }: Pick<Partition, "cluster">, id: number | null): ClusterNode | undefined {
  return run.nodes.find((node) => node.id === id && node.cluster === cluster);
}

export function brokerName(run: Run, partition: Pick<Partition, "cluster">, id: number): string {
  return nodeOf(run, partition, id)?.name ?? `broker ${id}`;
}

/** Returns a node's name without its cluster, for a picture that shows only one. */
export function localName({ cluster }: Pick<Partition, "cluster">, name: string): string {
  return cluster !== "" && name.startsWith(`${cluster}-`) ? name.slice(cluster.length + 1) : name;
}

export function statusAt(process: Process | undefined, at: Micros): ProcessStatus {
  return process === undefined ? "runs" : spanAt(process.status, at).value;
}

/** Returns a partition's brokers in the order of their ids, as the cluster above has them. */
export function brokerRows(partition: Partition): number[] {
  return [...partition.brokers].sort((a, b) => a - b);
}

export interface ReplicaState {
  readonly status: ProcessStatus;
  readonly role: ReplicaRole;
  readonly inSync: boolean;
}

/** Returns the states of a replica, as the film has them. */
export function replicaStates({ film, end }: Run, partition: Partition, broker: number): Span<ReplicaState>[] {
  const states = film.replica_states?.[partition.index][broker] ?? [[0, "running", "no replica"]];
  return states.map(([from, status, role], index) => ({
    from,
    to: states[index + 1]?.[0] ?? end,
    value: {
      status: status === "running" ? "runs" : status === "starting" ? "stopped" : status,
      role,
      inSync: role === "leader" || role === "in sync",
    },
  }));
}
