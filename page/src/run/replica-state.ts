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

/**
 * Orders a partition's brokers by time spent out of the ISR, longest first, so that the rest of the ribbon stays
 * contiguous. Compared runs get the same order.
 */
export function brokerRows(run: Run, partition: Partition, compared: Run | null = null): number[] {
  const other = compared?.partitions.find(({ name }) => name === partition.name);
  const times = new Map(partition.brokers.map((broker) => [broker, timeOutOfSync(run, partition, broker)]));
  if (compared !== null && other !== undefined) {
    for (const [broker, time] of times) times.set(broker, time + timeOutOfSync(compared, other, broker) > 0 ? 1 : 0);
  }
  return [...partition.brokers].sort((a, b) => (times.get(b) ?? 0) - (times.get(a) ?? 0) || a - b);
}

function timeOutOfSync(run: Run, partition: Partition, broker: number): number {
  return replicaStates(run, partition, broker).reduce((time, { from, to, value }) => {
    const weight = value.inSync || !value.hasReplica ? (value.status === "runs" ? 0 : 1e-3) : 1;
    return time + weight * (to - from);
  }, 0);
}
