/** The keys `story` and `replica_states` of a film: its sentences, stops and ribbons, which `sim/story` derives. */

import type { Column } from "./format.ts";

export interface Story {
  /** An index into `subjects`. */
  readonly opening: number | null;
  readonly subjects: readonly StorySubject[];
  /** One for each of the film's findings: the moment of its harm, and the key of the subject that shows it. */
  readonly places?: readonly { readonly at: number; readonly subject: string | null }[];
  readonly claims: readonly { readonly kind: string; readonly text: readonly Part[] }[];
  readonly curves: Readonly<Record<number, { readonly at: Column; readonly value: Column }>>;
  readonly outcome: readonly string[];
  readonly notes: readonly { readonly fact: number; readonly from: number; readonly until: number | null }[];
}

export interface StorySubject {
  readonly key: string;
  readonly opening: number;
  readonly turns: readonly number[];
  readonly stops: readonly number[];
  /** The times at which the state becomes abnormal and normal, alternately. */
  readonly abnormal: readonly number[];
  /** Each holds until the next. The numbers are indexes into `claims`. */
  readonly headlines: readonly {
    readonly from: number;
    readonly summary: readonly number[];
    readonly warning: readonly number[];
    readonly detail: readonly number[];
  }[];
  readonly lane?: Lane;
  readonly lag?: { readonly curve: number };
  readonly owners?: readonly {
    readonly partition: number;
    readonly spans: readonly (Owner & { readonly from: number })[];
  }[];
}

/** What a program did with the first message of a finding. */
export interface Lane {
  readonly name: string;
  readonly partition: number;
  readonly message: string | null;
  /** The partition and the offset of the input. */
  readonly input: readonly [number, number] | null;
  readonly harm: string;
  readonly explanation: string;
  readonly proof: string | null;
  readonly marks: readonly Mark[];
}

export interface Mark {
  readonly at: number;
  readonly who: string;
  readonly row: "input" | "result" | "response" | "commit" | "process";
  /** The longest first. */
  readonly labels: readonly string[];
  readonly text: string;
  readonly bad: boolean;
  /** True for the mistake. */
  readonly decisive: boolean;
}

/** Words, the value of a curve with the words that follow it, or the time that has passed. */
export type Part =
  string | { readonly curve: number; readonly one: string; readonly many: string } | { readonly since: number };

/** A replica's place in its partition, whether or not its broker runs. */
export type ReplicaRole = "no replica" | "leader" | "in sync" | "out, may lead" | "catching up" | "out";

/** For each broker of a partition, each state of its replica with the time from which it holds. */
export type ReplicaStates = Readonly<
  Record<number, readonly (readonly [number, "running" | "starting" | "dead" | "paused" | "stopped", ReplicaRole])[]>
>;

export interface Owner {
  readonly owner: string | null;
  /** True if the owner runs, and has not been restarted since it got the partition. */
  readonly reads: boolean;
  /** True if the partition should be read but is not. False before the first member and after the last one leaves. */
  readonly idle: boolean;
  /** True if it has no owner because the members wait for an assignment. */
  readonly rebalancing: boolean;
}

/** An interval in which a client did not get its work done. */
export interface Outage {
  readonly from: number;
  readonly to: number;
  readonly summary: string;
  /** What it waited for, and then the reason for each. */
  readonly causes: readonly string[];
  readonly remedy: string | null;
}

export interface TriedChange {
  readonly text: string;
  readonly risk?: string | null;
  readonly helps?: boolean;
}

/** Describes a change without a full stop, with its risk if it is worth making. */
export function describeChange({ text, risk, helps }: TriedChange): string {
  return risk && helps !== false ? `${text}. Risk: ${risk}` : text;
}
