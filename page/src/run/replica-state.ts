/** State of a replica over time: broker status, leadership and ISR membership. */

import { memoize } from "./memoize.ts";
import { type Leadership, nodeOf, type Partition, type Process, type ProcessStatus, type Run } from "./run.ts";
import { combineSpans, type Micros, type Span, spanAt } from "./spans.ts";

export interface ReplicaState {
  readonly status: ProcessStatus;
  readonly hasReplica: boolean;
  readonly inSync: boolean;
  readonly leads: boolean;
  /** An eligible leader replica (KIP-966): out of the ISR, but it has all that is committed. */
  readonly eligible: boolean;
  /** True if the replica has not been in the ISR yet. */
  readonly neverInSync: boolean;
}

const ALWAYS_RUNNING: readonly Span<ProcessStatus>[] = [{ from: 0, to: Number.POSITIVE_INFINITY, value: "runs" }];

export function replicaStates(run: Run, partition: Partition, broker: number): Span<ReplicaState>[] {
  return memoize(run, `standings ${partition.index} ${broker}`, () => {
    const node = nodeOf(run, partition, broker);
    const spans = combineSpans(
      partition.history,
      node?.status ?? ALWAYS_RUNNING,
      (now, status) => replicaState(now, status, broker),
      same,
    );
    const joins = spans.findIndex(({ value }) => value.inSync);
    const neverInSync = (index: number) => joins < 0 || index < joins;
    return spans.map((span, index) => ({
      ...span,
      value: { ...span.value, neverInSync: span.value.hasReplica && neverInSync(index) },
    }));
  });
}

function replicaState(now: Leadership, status: ProcessStatus, broker: number): ReplicaState {
  return {
    status,
    hasReplica: now.replicas.includes(broker),
    inSync: now.isr.includes(broker),
    leads: now.leader === broker,
    eligible: now.elr.includes(broker),
    neverInSync: false,
  };
}

function same(a: ReplicaState, b: ReplicaState): boolean {
  return (
    a.hasReplica === b.hasReplica &&
    a.status === b.status &&
    a.inSync === b.inSync &&
    a.leads === b.leads &&
    a.eligible === b.eligible
  );
}

/** Returns the label for a replica's state. */
export function replicaLabel({ status, hasReplica, inSync, leads, eligible, neverInSync }: ReplicaState): string {
  if (!hasReplica) return "no replica";
  if (status !== "runs") return status;
  if (leads) return "leader";
  if (inSync) return "in sync";
  if (eligible) return "out, may lead";
  return neverInSync ? "catching up" : "out";
}

export function statusAt(process: Process | undefined, at: Micros): ProcessStatus {
  return process === undefined ? "runs" : spanAt(process.status, at).value;
}

/** Returns a partition's brokers in the order of their ids, as the cluster above has them. */
export function brokerRows(partition: Partition): number[] {
  return [...partition.brokers].sort((a, b) => a - b);
}
