/** The metrics that Kafka's nodes and clients would have reported during a run, derived from its film. */

import { OUTCOME } from "../cluster/film/producers.ts";
import { clusterStateAt } from "../cluster/from-film.ts";
import type { ClusterState, NodeState, PartitionState } from "../cluster/state.ts";
import { rows } from "../film/columns.ts";
import { label } from "../labels.ts";
import type { Run } from "../run/run.ts";
import { type Micros, spanAt } from "../run/spans.ts";
import { eventTimes } from "./script.ts";

/** A metric as a step function. The value is null while no node reports it. */
export interface Series {
  /** Empty if the metric has only one series. */
  readonly label: string;
  readonly points: readonly { readonly at: Micros; readonly value: number | null }[];
}

interface Moment extends ClusterState {
  readonly run: Run;
  readonly at: Micros;
}

/** Returns the value of each series at a moment, by its label. */
type Gauge = (moment: Moment) => [string, number | null][];

/** A meter's attribute in JMX. It is drawn in place of the rate, which would soon decay to nothing. */
const METER_COUNT = "Count";

/** The keys are the values of `metric` in sim/scenario/src/format/verbs/show.rs. */
export const GAUGES: Readonly<Record<string, Gauge>> = {
  LogEndOffset: (moment) =>
    moment.partitions.map((partition) => {
      const leader = reportingLeader(partition, moment);
      const end = partition.replicas.find(({ broker }) => broker === leader?.id)?.log?.end;
      return [moment.partitions.length > 1 ? partition.name : "", end ?? null];
    }),
  UnderReplicatedPartitions: countLed(
    (partition, moment) => partition.isr.length < replicationFactor(partition, moment),
  ),
  UnderMinIsrPartitionCount: countLed((partition) => partition.isr.length < minimumOf(partition)),
  OfflinePartitionsCount: ofController(({ run, at, partitions }) => {
    const offsets = (run.film.offsets_partitions ?? []).filter((state) => state.at <= at);
    const offsetsLeaders = new Map(offsets.map(({ number, leader }) => [number, leader]));
    const leaders = [...partitions.map(({ leader }) => leader ?? -1), ...offsetsLeaders.values()];
    return leaders.filter((leader) => leader < 0).length;
  }),
  UncleanLeaderElectionsPerSec: ({ run, at }) => [
    [METER_COUNT, run.film.facts.filter((fact) => fact.reason === "UncleanElection" && fact.at <= at).length],
  ],
  "record-retry-total": countErrors(OUTCOME.retried),
  LAG: ({ groups, partitions }) =>
    groups
      .filter(({ committed }) => committed.length > 0)
      .map(({ name: group, committed }) => {
        const endOf = (partition: string) => partitions.find(({ name }) => name === partition)?.highWatermark ?? 0;
        const lag = committed.reduce((sum, { partition, offset }) => sum + Math.max(0, endOf(partition) - offset), 0);
        return [label("watch.series_group", { group }), lag];
      }),
  AtMinIsrPartitionCount: countLed((partition) => partition.isr.length === minimumOf(partition)),
  // A leader counts the shrinks that it has asked for, and not those with which the controller fences a broker.
  IsrShrinksPerSec: ({ run, at }) => {
    const requested = run.film.facts.filter((fact) => fact.reason === "AlterPartition" && fact.at <= at);
    const shrinks = requested.filter(
      ({ at, partition = 0, isr = [] }) =>
        isr.length < spanAt(run.partitions[partition].history, at - 1).value.isr.length,
    );
    return [[METER_COUNT, shrinks.length]];
  },
  LeaderCount: (moment) =>
    moment.nodes
      .filter(({ broker }) => broker)
      .map((node) => {
        const led = moment.partitions.filter((partition) => reportingLeader(partition, moment) === node);
        return [node.name, isReporting(node) ? led.length : null];
      }),
  PreferredReplicaImbalanceCount: ofController(({ run, at, partitions }) => {
    const present = run.partitions.filter(({ name }) => partitions.some((partition) => partition.name === name));
    const states = present.map(({ history }) => spanAt(history, at).value);
    return states.filter(({ leader, replicas }) => leader !== replicas[0]).length;
  }),
  ActiveControllerCount: ({ nodes }) => [["", nodes.filter(({ controller }) => controller === "active").length]],
  ActiveBrokerCount: countBrokers(true),
  FencedBrokerCount: countBrokers(false),
  // A film has the epochs in which a controller was elected, so there is a gap while none is active.
  "current-epoch": ({ run, at, nodes }) => {
    const active = nodes.find(({ controller }) => controller === "active")?.name;
    const election = run.film.facts.findLast((fact) => fact.kind === "elected" && fact.who === active && fact.at <= at);
    return [["", election?.epoch ?? null]];
  },
  "record-error-total": countErrors(OUTCOME.failed),
};

function isReporting({ status }: NodeState): boolean {
  return status === "running" || status === "stopping";
}

/** A leader reports the metrics of its partition, so a dead one reports none. */
function reportingLeader({ leader, cluster }: PartitionState, { nodes }: Moment): NodeState | undefined {
  return nodes.find((node) => node.id === leader && node.cluster === cluster && isReporting(node));
}

function countLed(test: (partition: PartitionState, moment: Moment) => boolean): Gauge {
  return (moment) => {
    const led = moment.partitions.filter((partition) => reportingLeader(partition, moment) !== undefined);
    return [["", led.filter((partition) => test(partition, moment)).length]];
  };
}

/** Every running controller reports these from its copy of the metadata, whether or not it is active. */
function ofController(measure: (moment: Moment) => number): Gauge {
  return (moment) => {
    const isReported = moment.nodes.some((node) => node.controller !== undefined && isReporting(node));
    return [["", isReported ? measure(moment) : null]];
  };
}

/** A broker counts once it has registered, and is fenced at first. */
function countBrokers(isActive: boolean): Gauge {
  return ofController(({ run, at }) => {
    const facts = run.film.facts.filter(
      (fact) => ["registered", "fenced", "unfenced"].includes(fact.kind) && fact.at <= at,
    );
    const latest = new Map(facts.map(({ cluster, broker, kind }) => [`${cluster} ${broker}`, kind]));
    return [...latest.values()].filter((kind) => (kind === "unfenced") === isActive).length;
  });
}

function countErrors(outcome: number): Gauge {
  return ({ run, at }) => {
    const errors = rows(run.film.errors).filter((row) => row.outcome === outcome && row.at <= at);
    return [["", errors.reduce((sum, { count }) => sum + count, 0)]];
  };
}

function minimumOf({ minIsr = 1, replicas }: PartitionState): number {
  return Math.min(minIsr, replicas.length);
}

/** As in Kafka, the replicas that a reassignment adds count only once all of them have been in sync. */
function replicationFactor({ name }: PartitionState, { run, at }: Moment): number {
  const history = run.partitions.find((partition) => partition.name === name)?.history ?? [];
  let established: readonly number[] = [];
  for (const { from, value } of history) {
    const isEstablished = (broker: number) => established.includes(broker) || value.isr.includes(broker);
    if (from <= at && (established.length === 0 || value.replicas.every(isEstablished))) established = value.replicas;
  }
  return established.length;
}

/** Returns the series of a metric from the start of a run until a time. Each point differs from the one before. */
export function seriesOf(run: Run, metric: string, until: Micros): Series[] {
  const series = new Map<string, Series["points"][number][]>();

  for (const at of [0, ...eventTimes(run, 0, until)]) {
    for (const [name, value] of GAUGES[metric]?.({ ...clusterStateAt(run, at), run, at }) ?? []) {
      const points = series.get(name) ?? [];
      if (points.at(-1)?.value !== value) points.push({ at, value });
      series.set(name, points);
    }
  }
  return [...series].map(([name, points]) => ({ label: name, points }));
}
