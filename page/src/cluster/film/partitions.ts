/** The partitions that exist at a time, with their replicas. */

import type { Leadership, Partition, Run } from "../../run/run.ts";
import { type Micros, spanAt } from "../../run/spans.ts";
import type { LogState, PartitionState, ReplicaState } from "../state.ts";
import { Logs } from "./logs.ts";
import { isDown, type Processes } from "./processes.ts";
import { groupBy, latest, pair } from "./series.ts";
import { Transactions } from "./transactions.ts";

/** A mirror's own topics have dozens of partitions, which would hide those that it copies. */
const MIRROR_TOPIC = /(\.internal|[./]heartbeats)$/;

/** What the controller has decided about a partition, from `at` until the next change. */
interface Metadata {
  readonly at: Micros;
  readonly partition: Partition;
  readonly exists: boolean;
  /** When its topic was created. An earlier topic may have had the same name. */
  readonly created: Micros;
  readonly leadership: Leadership;
  readonly minIsr: number;
  /** The process that leads, or that led last. */
  readonly process: number;
}

export class Partitions {
  readonly logs;
  readonly transactions;
  private readonly histories: Metadata[][];
  private readonly brokers;
  private readonly roles;

  constructor(
    readonly run: Run,
    private readonly processes: Processes,
  ) {
    const { facts, nodes, clients } = run.film;
    this.logs = new Logs(run, processes);
    this.transactions = new Transactions(run, this.logs);
    const byCluster = groupBy(nodes, ({ cluster }) => cluster ?? "");
    this.brokers = new Map(
      [...byCluster].map(([cluster, nodes]) => [cluster, new Map(nodes.map(({ id, name }) => [id, name]))]),
    );
    const roles = facts.filter(({ kind }) => kind === "leads" || kind === "follows");
    this.roles = groupBy(roles, ({ who = "", partition = 0 }) => pair(processes.indexOf(who), partition));
    const hasMirror = clients.some(({ kind }) => kind === "mirror");
    const shown = run.partitions.filter(({ topic }) => !(hasMirror && MIRROR_TOPIC.test(topic)));
    const byTopic = groupBy(shown, ({ topic }) => topic);
    this.histories = this.historiesOf([...byTopic.values()].flatMap((all) => all.sort((a, b) => a.number - b.number)));
  }

  private historiesOf(partitions: readonly Partition[]): Metadata[][] {
    const byKind = groupBy(this.run.film.facts, ({ kind }) => kind);
    const allChanges = groupBy(byKind.get("partition") ?? [], ({ partition }) => partition);
    const topics = groupBy(byKind.get("topic") ?? [], ({ topic }) => topic);
    const minIsrs = (byKind.get("setting") ?? []).filter(({ name }) => name === "min.insync.replicas");
    const settings = groupBy(minIsrs, ({ cluster = "", resource }) => `${cluster} ${resource}`);
    return partitions.map((partition) => {
      const { index, cluster, history } = partition;
      const [changes = [], lives = []] = [allChanges.get(index), topics.get(partition.topic)];
      const own = settings.get(`${cluster} topic ${partition.topic}`) ?? [];
      const defaults = settings.get(`${cluster} broker default`) ?? [];
      const times = new Set(changes.concat(lives, own, defaults).map(({ at }) => at));
      return [...times]
        .sort((a, b) => a - b)
        .map((at) => {
          const [topic, change] = [latest(lives, at), latest(changes, at)];
          // A topic's first partition changes have the time of its creation.
          const created = topic?.at ?? 0;
          const leadership = spanAt(history, at).value;
          const led =
            leadership.leader ??
            history.findLast(({ from, value }) => from <= at && value.leader !== null)?.value.leader;
          return {
            at,
            partition,
            exists: topic?.exists !== false && change !== undefined && change.at >= created,
            created,
            leadership,
            minIsr: Number(latest(own, at)?.value ?? latest(defaults, at)?.value ?? 1),
            process: this.processes.indexOf(this.brokerName(partition, led ?? null)),
          };
        });
    });
  }

  /** Returns the partitions by their index in the film, in the order of their topics. */
  at(at: Micros): Map<number, PartitionState> {
    const states = new Map<number, PartitionState>();
    for (const history of this.histories) {
      const metadata = latest(history, at);
      if (metadata?.exists) states.set(metadata.partition.index, new LazyPartition(this, metadata, at));
    }
    return states;
  }

  brokerName({ cluster }: Partition, id: number | null): string {
    return this.brokers.get(cluster)?.get(id ?? -1) ?? "";
  }

  logOf({ partition, created }: Metadata, broker: number, at: Micros): LogState {
    return this.logs.logAt(this.processes.indexOf(this.brokerName(partition, broker)), partition.index, at, created);
  }

  /** Returns when the last leader lost records from its disk, unless it has taken a role again since then. */
  leaderLossAt({ process, partition, created }: Metadata, at: Micros): Micros | undefined {
    const shrunk = this.logs.shrunkAt(process, partition.index, at);
    if (shrunk === undefined || shrunk <= created) return undefined;
    const role = latest(this.roles.get(pair(process, partition.index)), at);
    // A leader never truncates its own log.
    return role?.kind === "leads" && role.at < shrunk ? shrunk : undefined;
  }

  isStaleLeader({ partition, leadership }: Metadata, broker: number, at: Micros): boolean {
    if (broker === leadership.leader) return false;
    const name = this.brokerName(partition, broker);
    const role = latest(this.roles.get(pair(this.processes.indexOf(name), partition.index)), at);
    // A process that has ended since then no longer has the role.
    return (
      role?.kind === "leads" &&
      !isDown(this.processes.statusAt(name, at)) &&
      (latest(this.processes.endsOf(name), at)?.at ?? -1) < role.at
    );
  }
}

/** Looks offsets up when they are read: of hundreds of partitions, the view draws the logs of a few. */
class LazyPartition implements PartitionState {
  readonly name;
  readonly topic;
  readonly cluster;
  readonly leader;
  readonly epoch;
  readonly isr;
  readonly minIsr;
  readonly replicas: readonly ReplicaState[];
  private ranges: PartitionState["transactions"];

  constructor(
    readonly source: Partitions,
    readonly metadata: Metadata,
    readonly at: Micros,
  ) {
    const { partition, leadership } = metadata;
    this.name = partition.name;
    this.topic = partition.topic;
    this.cluster = partition.cluster || undefined;
    this.leader = leadership.leader;
    this.epoch = leadership.epoch;
    this.isr = leadership.isr;
    this.minIsr = metadata.minIsr;
    this.replicas = leadership.replicas.map((broker) => new LazyReplica(this, broker));
  }

  get highWatermark() {
    const { run, logs } = this.source;
    const { process, partition, created } = this.metadata;
    return run.film.watermarks && logs.watermarkAt(process, partition.index, this.at, created);
  }

  get watermarkBeforeLoss() {
    const { process, partition, created } = this.metadata;
    const lossAt = this.source.leaderLossAt(this.metadata, this.at);
    if (lossAt === undefined || !this.source.run.film.watermarks) return undefined;
    return this.source.logs.watermarkAt(process, partition.index, lossAt - 1, created);
  }

  get highestWatermark() {
    const { partition, created } = this.metadata;
    return this.source.logs.highestWatermark(partition.index, this.at, created);
  }

  get transactions() {
    const { process, partition } = this.metadata;
    this.ranges ??= this.source.transactions.rangesAt(process, partition.index, this.at, this.highWatermark ?? 0);
    return this.ranges;
  }

  get lastStableOffset() {
    const open = this.transactions.find(({ state }) => state === "open")?.first;
    return open !== undefined && open < (this.highWatermark ?? 0) ? open : undefined;
  }
}

class LazyReplica implements ReplicaState {
  private state: LogState | undefined;

  constructor(
    private readonly partition: LazyPartition,
    readonly broker: number,
  ) {}

  get log() {
    const { source, metadata, at } = this.partition;
    this.state ??= source.logOf(metadata, this.broker, at);
    return this.state;
  }

  get staleLeader() {
    const { source, metadata, at } = this.partition;
    return source.isStaleLeader(metadata, this.broker, at);
  }
}
