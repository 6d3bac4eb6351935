/** Compares the cluster view with the time line, and its last state with the results that the simulator computed. */

import { clusterStateAt } from "../src/cluster/from-film.ts";
import type { PartitionState } from "../src/cluster/state.ts";
import { latestLeader, removedRanges, watermarkAt } from "../src/picture/offset-history.ts";
import { underReplicatedCurve } from "../src/picture/under-replicated.ts";
import { exists } from "../src/run/lifetime.ts";
import { logEnd } from "../src/run/logs.ts";
import { countAt } from "../src/run/messages.ts";
import type { Partition, Run } from "../src/run/run.ts";
import { type Micros, spanAt } from "../src/run/spans.ts";
import { allMoments, pendingOf } from "../src/run/subject.ts";

interface Results {
  readonly clients: Record<string, Record<"acked" | "failed" | "lost", number>>;
  readonly groups: Record<string, { committed: Record<string, number>; reprocessed: number }>;
}

/** A label, the value in the cluster view, and the expected value. */
type Comparison = readonly [string, number | boolean | undefined, number | boolean];

const MAX_MOMENTS = 60;
const MAX_PARTITIONS = 20;

export function disagreements(run: Run): string[] {
  const moments = allMoments(run);
  const times = [
    ...moments.filter((_, index) => index % Math.ceil(moments.length / MAX_MOMENTS) === 0),
    ...Array.from({ length: 20 }, (_, index) => Math.round((run.end * (index + 1)) / 20)),
  ];
  const differing = (when: string, comparisons: readonly Comparison[]) =>
    comparisons.flatMap(([what, shown, other]) => (shown === other ? [] : `${what} ${when}: ${shown}, not ${other}`));
  return [
    ...differing("in the results", [...producerResults(run), ...groupResults(run)]),
    ...times.flatMap((at) => differing(`in the time line at ${at}`, withTimeline(run, at))),
  ];
}

const resultsOf = (run: Run) => (run.film as unknown as { results: Results }).results;

function producerResults(run: Run): Comparison[] {
  const { producers } = clusterStateAt(run, run.end);
  return run.film.clients
    .filter(({ kind }) => kind === "producer")
    .flatMap(({ name, processes }): Comparison[] => {
      const { acked, failed, lost } = resultsOf(run).clients[name];
      const sum = (key: "acknowledged" | "failed" | "lost") =>
        producers.reduce((sum, producer) => sum + (processes.includes(producer.name) ? producer[key] : 0), 0);
      return [
        [`${name} acknowledged`, sum("acknowledged"), acked],
        [`${name} lost`, sum("lost"), lost],
        [`${name} failed`, sum("failed"), failed],
      ];
    });
}

function groupResults(run: Run): Comparison[] {
  const { groups, partitions } = clusterStateAt(run, run.end);
  return groups.flatMap(({ name, cluster, committed, repeated = 0 }): Comparison[] => {
    const result = resultsOf(run).groups[name];
    if (result === undefined) return [];
    const offsets = partitions.flatMap((partition): Comparison[] => {
      const expected = result.committed[partition.name.replace(`${cluster}/`, "")] ?? result.committed[partition.name];
      const shown = committed.find((commit) => commit.partition === partition.name)?.offset;
      return expected === undefined ? [] : [[`${name} committed in ${partition.name}`, shown, expected]];
    });
    return [
      ...offsets,
      // The result also counts a message that is in the log twice.
      [`${name} repeated`, repeated, Math.min(repeated, result.reprocessed)],
    ];
  });
}

function withTimeline(run: Run, at: Micros): Comparison[] {
  const { producers, partitions } = clusterStateAt(run, at);
  const short = partitions.filter(({ leader, isr, replicas }) => leader === null || isr.length < replicas.length);
  const ofPartition = (partition: Partition): Comparison[] => {
    const shown = partitions.find(({ name }) => name === partition.name);
    // The cluster view leaves out the topics of a mirror.
    if (shown === undefined && /\.internal|heartbeats/.test(partition.topic)) return [];
    return [
      [`${partition.name} exists`, shown !== undefined, exists(spanAt(partition.history, at).value)],
      ...(shown === undefined ? [] : offsetsOf(run, partition, shown, at)),
    ];
  };
  return [
    ["under-replicated partitions", short.length, countAt(underReplicatedCurve(run), at)],
    ...producers
      .filter(({ name }) => run.clients.some((client) => client.name === name))
      .map(({ name, waiting }): Comparison => [`${name} waiting`, waiting, countAt(pendingOf(run, name), at)]),
    ...run.partitions.slice(0, MAX_PARTITIONS).flatMap(ofPartition),
  ];
}

function offsetsOf(run: Run, partition: Partition, shown: PartitionState, at: Micros): Comparison[] {
  const logs = run.logs.filter((log) => log.partition === partition.index);
  const endOf = (id: number) =>
    logEnd(
      logs.find(({ broker }) => broker === id),
      at,
    );
  const startOf = (id: number) => removedRanges(run, partition, id, at).find(({ by }) => by === "deleted")?.next ?? 0;
  const leader = latestLeader(partition, at);
  const watermark = leader === null ? 0 : Math.min(endOf(leader), watermarkAt(run, partition, leader, at));
  return [
    [`${shown.name} high watermark`, shown.highWatermark, watermark],
    ...shown.replicas.flatMap(({ broker, log }): Comparison[] => [
      [`${shown.name} start on ${broker}`, log?.start, startOf(broker)],
      [`${shown.name} end on ${broker}`, log?.end, endOf(broker)],
    ]),
  ];
}
