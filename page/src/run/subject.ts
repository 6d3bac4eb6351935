/** Chooses the subject of a picture and its key moments. Nothing here is specific to a lab. */

import { memoize } from "./memoize.ts";
import { type Curve, pendingCurve, unreadCurve } from "./messages.ts";
import { longestLeaderless, quorumBreakpoints, quorumFor, quorumStateAt } from "./quorum.ts";
import { firstReads } from "./reads.ts";
import { replicaStates, statusAt } from "./replica-state.ts";
import { type Fact, nodeOf, type Partition, type Run, type Violation } from "./run.ts";
import { type Micros, type Span, spanAt } from "./spans.ts";
import { longestOpen } from "./transactions.ts";

export type Subject =
  /** A partition's ISR over time. */
  | { readonly kind: "isr"; readonly partition: number }
  /** A partition's logs at the playhead. */
  | { readonly kind: "logs"; readonly partition: number }
  /** A partition's transactional records at the playhead. */
  | { readonly kind: "transactions"; readonly partition: number }
  /** The controller quorum over time. */
  | { readonly kind: "quorum"; readonly cluster?: string }
  /** A consumer group's assignment over time. */
  | { readonly kind: "group"; readonly group: string };

export function subjectsOf(run: Run): Subject[] {
  const partitions = run.partitions.map(({ index }) => index);
  return [
    ...partitions.map((partition) => ({ kind: "isr", partition }) as const),
    ...partitions.map((partition) => ({ kind: "logs", partition }) as const),
    ...partitions
      .filter((partition) => longestOpen(run, partition) !== null)
      .map((partition) => ({ kind: "transactions", partition }) as const),
    ...run.quorums.map(({ cluster }): Subject => (cluster === "" ? { kind: "quorum" } : { kind: "quorum", cluster })),
    ...run.groups
      .filter((group) => group.partitions.length > 0)
      .map(({ name }) => ({ kind: "group", group: name }) as const),
  ];
}

/** Returns the subject's key in links, such as `isr:purchases-0`. */
export function subjectKey(run: Run, subject: Subject): string {
  return `${subject.kind}:${subjectName(run, subject)}`;
}

export function subjectName(run: Run, subject: Subject): string {
  if (subject.kind === "quorum")
    return subject.cluster === undefined ? "controllers" : `${subject.cluster}/controllers`;
  return subject.kind === "group" ? subject.group : run.partitions[subject.partition].name;
}

/** Returns the most relevant subject of a run. */
export function bestSubject(run: Run): Subject | null {
  let best: Subject | null = null;
  let max = Number.NEGATIVE_INFINITY;
  for (const subject of subjectsOf(run)) {
    const score = relevance(run, subject);
    if (score > max) [best, max] = [subject, score];
  }
  return best;
}

function relevance(run: Run, subject: Subject): number {
  if (subject.kind === "quorum") {
    const gap = longestLeaderless(quorumFor(run, subject));
    return gap === undefined ? 0 : Math.min(39, 5 + (gap.to - gap.from) / 5e5);
  }
  if (subject.kind === "group") {
    const idle = idleSpans(run, subject.group);
    const lag = lagOf(run, subject.group).max;
    if (violationsOn(run, subject).length > 0) return 12;
    return idle.length === 0
      ? Math.min(4, lag / 100)
      : 5 + Math.min(4, Math.max(...idle.map(({ from, to }) => to - from)) / 1e6);
  }
  const partition = run.partitions[subject.partition];
  const found = violationsOn(run, subject).length;
  if (subject.kind === "transactions") {
    const open = longestOpen(run, partition.index);
    return open === null ? 0 : found > 0 ? 30 : Math.min(25, (open.to - open.from) / 2e5);
  }
  if (subject.kind === "logs") {
    const cut = run.logs.some((log) => log.partition === partition.index && log.changes.some(({ epoch }) => epoch < 0));
    return found > 0 && cut ? 40 : found > 0 ? 11 : -1;
  }
  const leaderChanges = new Set(partition.history.map(({ value }) => value.leader)).size - 1;
  const shrunk = partition.history.some(({ value }) => value.isr.length < value.replicas.length);
  const elected = preferredElection(run, partition) !== undefined;
  // Break ties in favour of the partition with the most messages.
  const messages = run.messages.partition.filter((index) => index === partition.index).length;
  return 10 * leaderChanges + (shrunk ? 10 : 0) + (found > 0 || elected ? 5 : 0) + messages / (messages + 1e4);
}

/** Returns the violations that concern a partition or group. */
export function violationsOn(run: Run, subject: Subject): Violation[] {
  if (subject.kind === "quorum") return [];
  const name = subjectName(run, subject);
  return run.violations.filter((found) =>
    subject.kind === "group" ? isAboutGroup(found, name) : found.subject === name,
  );
}

/** An explanation names a group without the prefix of its cluster. */
function isAboutGroup({ cluster, explanation }: Violation, group: string): boolean {
  const prefix = cluster === "" ? "" : `${cluster}/`;
  return group.startsWith(prefix) && explanation.includes(`group ${group.slice(prefix.length)} `);
}

/** Counts a client's messages that await a response. */
export function pendingOf(run: Run, client: string): Curve {
  return memoize(run, `waits ${client}`, () => pendingCurve(run.messages, client));
}

/** Counts acknowledged messages that no member of the group has read. */
export function lagOf(run: Run, name: string): Curve {
  return memoize(run, `lag ${name}`, () => {
    const group = run.groups.find((group) => group.name === name);
    return unreadCurve(run.messages, group?.partitions ?? [], firstReads(run, group?.members ?? []));
  });
}

/** Returns the periods in which a previously consumed partition had no live owner. */
export function idleSpans(run: Run, name: string): (Span<string | null> & { readonly partition: number })[] {
  const group = run.groups.find((group) => group.name === name);
  return (group?.partitions ?? []).flatMap((partition) =>
    ownerSpans(run, name, partition)
      .filter(({ value }) => value.idle)
      .map(({ from, to, value }) => ({ from, to, value: value.owner, partition })),
  );
}

export interface Owner {
  readonly owner: string | null;
  /** True if the owner is running. */
  readonly reads: boolean;
  /**
   * True if the partition should be consumed but is not. False before the first member and after the last one leaves.
   */
  readonly idle: boolean;
}

/** Returns a partition's owner over time, and whether that owner is running. */
export function ownerSpans(run: Run, name: string, partition: number): Span<Owner>[] {
  return memoize(run, `owners ${partition} ${name}`, () => findOwners(run, name, partition));
}

function findOwners(run: Run, name: string, partition: number): Span<Owner>[] {
  const group = run.groups.find((group) => group.name === name);
  const spans: Span<Owner>[] = [];
  for (const span of group?.history ?? []) {
    const owner = span.value.owners.get(partition) ?? null;
    const client = run.clients.find((client) => client.name === owner);
    const statuses = client?.status.filter(({ from, to }) => from < span.to && to > span.from) ?? [span];
    for (const status of statuses) {
      const [from, to] = [Math.max(span.from, status.from), Math.min(span.to, status.to)];
      const reads =
        owner !== null && status.value !== "dead" && status.value !== "paused" && status.value !== "stopped";
      const last = spans.at(-1);
      if (last !== undefined && last.value.owner === owner && last.value.reads === reads) {
        spans[spans.length - 1] = { ...last, to };
      } else if (to > from) {
        spans.push({ from, to, value: { owner, reads, idle: false } });
      }
    }
  }
  const first = spans.findIndex(({ value }) => value.reads);
  const last = spans.findLastIndex(({ value }) => value.reads);
  return spans.map((span, index) => {
    const dies =
      index > last &&
      statusAt(
        run.clients.find(({ name }) => name === span.value.owner),
        span.from,
      ) === "dead";
    const idle = first >= 0 && index > first && !span.value.reads && (index < last || dies);
    return { ...span, value: { ...span.value, idle } };
  });
}

/** Returns the times at which a subject's picture changes shape. */
export function breakpointsOf(run: Run, subject: Subject): Micros[] {
  if (subject.kind === "quorum") return sorted(new Set(quorumBreakpoints(quorumFor(run, subject))));
  const breakpoints = new Set<Micros>();
  if (subject.kind === "group") {
    const group = run.groups.find((group) => group.name === subject.group);
    for (const partition of group?.partitions ?? []) {
      for (const { from } of ownerSpans(run, subject.group, partition)) breakpoints.add(from);
    }
    return sorted(breakpoints);
  }
  if (subject.kind === "transactions") {
    for (const { at, partition } of run.markers) if (partition === subject.partition) breakpoints.add(at);
    for (const client of run.clients.filter(({ kind }) => kind === "transactional"))
      for (const { from } of client.status) breakpoints.add(from);
    return sorted(breakpoints);
  }
  const partition = run.partitions[subject.partition];
  for (const { from } of partition.history) breakpoints.add(from);
  for (const broker of partition.brokers) {
    for (const { from, value } of replicaStates(run, partition, broker))
      if (value.status !== "runs") breakpoints.add(from);
  }
  for (const { at } of truncationsOf(run, subject.partition)) breakpoints.add(at);
  return sorted(breakpoints);
}

function truncationsOf(run: Run, partition: number) {
  return run.logs
    .filter((log) => log.partition === partition)
    .flatMap((log) => log.changes.filter(({ epoch }) => epoch < 0));
}

/** Returns the stops of the arrow keys: the start, each key moment, and the end. */
export function keyMoments(run: Run, subject: Subject): Micros[] {
  const moments = new Set([0, ...breakpointsOf(run, subject), run.end]);
  for (const { at, kind } of run.facts) if (kind === "violation") moments.add(at);
  return sorted(moments);
}

/** Returns the times of all timeline events. */
export function allMoments(run: Run): Micros[] {
  return sorted(new Set([0, ...run.facts.flatMap(({ at, text }) => (text === "" ? [] : [at])), run.end]));
}

function sorted(moments: Iterable<Micros>): Micros[] {
  return [...moments].filter((at) => at >= 0).sort((a, b) => a - b);
}

/** True if the subject is in an abnormal state. Such intervals are drawn wider. */
export function isAbnormal(run: Run, subject: Subject, at: Micros): boolean {
  if (subject.kind === "quorum") return quorumStateAt(quorumFor(run, subject), at).leader === null;
  if (subject.kind === "group") return idleSpans(run, subject.group).some(({ from, to }) => from <= at && at < to);
  if (subject.kind === "transactions") {
    const open = longestOpen(run, subject.partition);
    return open !== null && open.from <= at && at < open.to;
  }
  const partition = run.partitions[subject.partition];
  const { isr, replicas, leader } = spanAt(partition.history, at).value;
  if (leader === null || isr.length < replicas.length) return true;
  return isr.some((broker) => statusAt(nodeOf(run, partition, broker), at) !== "runs");
}

/** Returns the initial playhead position: the failure if there is one, otherwise the turning point. */
export function initialTime(run: Run, subject: Subject): Micros {
  const broken = run.violations.filter(({ promised }) => promised);
  const own = broken.find((found) => violationsOn(run, subject).includes(found));
  if (own !== undefined) return own.at;
  if (run.verdict !== "pass")
    return run.verdict === "violation" ? (broken[0] ?? run.violations[0] ?? { at: run.end }).at : run.end;
  if (subject.kind === "quorum") return longestLeaderless(quorumFor(run, subject))?.from ?? run.end;
  if (subject.kind === "group") return groupInitialTime(run, subject.group);
  const partition = run.partitions[subject.partition];
  const found = violationsOn(run, subject)[0]?.at;
  if (subject.kind === "transactions") return transactionInitialTime(run, partition, found);
  if (subject.kind === "logs")
    return lastOf(truncationsOf(run, partition.index).map(({ at }) => at)) ?? found ?? run.end;
  return isrInitialTime(run, partition) ?? found ?? producerQueuePeak(run, partition) ?? run.end;
}

/** Returns the partition's last preferred leader election. */
function preferredElection(run: Run, { index }: Partition): Fact | undefined {
  return run.facts.findLast(
    ({ at, partition, raw: lastEvent }) => at > 0 && partition === index && lastEvent.reason === "PreferredElection",
  );
}

function isrInitialTime(run: Run, partition: Partition): Micros | undefined {
  const elected = preferredElection(run, partition);
  if (elected !== undefined) return elected.at;
  const { history } = partition;
  const shrunk = history.filter(({ value }) => value.isr.length < value.replicas.length);
  // Prefer the time at which a leader left the ISR to a replica that was out from the start.
  const moved = history.find(({ from, value }, index) => {
    const before = history[index - 1]?.value;
    const leader = before?.leader ?? null;
    return from > 0 && leader !== null && value.replicas.includes(leader) && !value.isr.includes(leader);
  });
  const first = shrunk.find(({ value }) => value.leader !== null);
  return (moved ?? first)?.from ?? firstDeath(run, partition);
}

/** Returns the end of the longest idle period; failing that, the peak of the lag or the start of the last owner. */
function groupInitialTime(run: Run, name: string): Micros {
  const found = violationsOn(run, { kind: "group", group: name })[0];
  if (found !== undefined) return found.at;
  const idle = idleSpans(run, name).sort((a, b) => b.to - b.from - (a.to - a.from))[0];
  if (idle !== undefined) {
    const lastEvent = allMoments(run).findLast((at) => at > idle.from && at < idle.to);
    return lastEvent ?? Math.max(idle.from, idle.to - 1000);
  }
  const partitions = run.groups.find((group) => group.name === name)?.partitions ?? [];
  const reads = partitions.flatMap((partition) => ownerSpans(run, name, partition).filter(({ value }) => value.reads));
  const peak = peakTime(lagOf(run, name), HIGH_LAG);
  if (peak !== undefined && reads.some(({ from, to }) => from <= peak && peak < to)) return peak;
  return lastOf(reads.map(({ from }) => from)) ?? peak ?? run.end;
}

/**
 * Returns a time at which a dead producer has an open transaction; failing that, the violation or the last event of the
 * longest open transaction.
 */
function transactionInitialTime(run: Run, partition: Partition, found: Micros | undefined): Micros {
  const open = longestOpen(run, partition.index);
  const inside = allMoments(run).filter((at) => open !== null && at > open.from && at < open.to);
  const dies = run.clients.find(
    ({ kind, status }) => kind === "transactional" && status.some(({ value }) => value === "dead"),
  );
  const dead = inside.findLast((at) => dies !== undefined && statusAt(dies, at) === "dead");
  return dead ?? found ?? inside.at(-1) ?? run.end;
}

/** Consumer lag above this is abnormal. */
const HIGH_LAG = 100;
/** A producer queue longer than this is abnormal. */
export const LONG_QUEUE = 40;

/** Returns the time of a curve's maximum, if that is at least `min`. */
function peakTime({ at, count, max }: Curve, min: number): Micros | undefined {
  return max < min ? undefined : at[count.indexOf(max)];
}

/** Returns the time at which the producers of a partition's topic had their longest queue. */
function producerQueuePeak(run: Run, partition: Partition): Micros | undefined {
  const producers = run.clients.filter(({ topics }) => topics.includes(partition.topic));
  return lastOf(producers.flatMap(({ name }) => peakTime(pendingOf(run, name), LONG_QUEUE) ?? []));
}

function lastOf(moments: readonly Micros[]): Micros | undefined {
  return sorted(moments).at(-1);
}

function firstDeath(run: Run, partition: Partition): Micros | undefined {
  const deaths = partition.brokers.flatMap((broker) =>
    replicaStates(run, partition, broker).filter(({ value }) => value.status !== "runs"),
  );
  return deaths.map(({ from }) => from).sort((a, b) => a - b)[0];
}
