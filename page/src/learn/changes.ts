/** Says what has changed between a moment of a session and its end. */

import { isConfirmed, recordsInLog, sentMessages } from "../cluster/film/letters.ts";
import { readingsOf } from "../cluster/film/readings.ts";
import { clusterStateAt } from "../cluster/from-film.ts";
import { hasLetters, repeats } from "../cluster/picture.ts";
import type { ClusterState, PartitionState, ProducerState } from "../cluster/state.ts";
import type { LabelKey } from "../labels.ts";
import { brokerName, type Run } from "../run/run.ts";
import { type Micros, spanAt } from "../run/spans.ts";
import { type Statement, sentencesOf } from "./sentences.ts";

/** All changes, the most important first. */
const IMPORTANCE = [
  "change.lost",
  "change.lost_total",
  "change.duplicate",
  "change.read_again",
  "change.failed",
  "change.failed_total",
  "change.no_leader",
  "change.leader",
  "change.truncated",
  "change.no_controller",
  "change.controller",
  "change.left_isr",
  "change.joined_isr",
  "change.left_isr_of",
  "change.joined_isr_of",
  "change.acknowledged",
  "change.acknowledged_total",
  "change.unconfirmed",
  "change.assigned",
  "change.left_group",
  "change.rebalance",
  "change.coordinator",
  "change.dead",
  "change.stopped",
  "change.paused",
  "change.fenced",
  "change.running",
  "change.stepped_down",
  "change.not_on_disk",
  "change.gone",
  "change.read",
  "change.committed",
] as const satisfies readonly LabelKey[];

/** From this change on, it is more important to say that something waits. */
const FIRST_MINOR = IMPORTANCE.indexOf("change.fenced");

export interface Changes {
  readonly major: readonly string[];
  readonly minor: readonly string[];
  readonly hasLoss: boolean;
}

interface Change extends Statement {
  readonly key: (typeof IMPORTANCE)[number];
}

interface Comparison {
  readonly run: Run;
  readonly since: Micros;
  readonly before: ClusterState;
  readonly after: ClusterState;
}

/** `target` is what the student has acted on. Its new status is no news. */
export function changesOf(run: Run, since: Micros, target?: string): Changes {
  const comparison = { run, since, before: clusterStateAt(run, since), after: clusterStateAt(run, run.end) };
  const changes = [
    ...(hasLetters(run) ? [...messageChanges(comparison), ...logChanges(comparison)] : countChanges(comparison)),
    ...leaderChanges(comparison),
    ...isrChanges(comparison),
    ...processChanges(comparison, target),
    ...controllerChanges(comparison),
    ...groupChanges(comparison),
  ];

  changes.sort((a, b) => IMPORTANCE.indexOf(a.key) - IMPORTANCE.indexOf(b.key) || a.name.localeCompare(b.name));
  const major = changes.filter(({ key }) => IMPORTANCE.indexOf(key) < FIRST_MINOR);
  const hasLoss = changes.some(({ key }) => key === "change.lost" || key === "change.lost_total");
  return { major: sentencesOf(major), minor: sentencesOf(changes.slice(major.length)), hasLoss };
}

/** Returns the earlier and the later state of each thing that has both. */
function pairs<T extends { name: string }>(before: readonly T[], after: readonly T[]): [T, T][] {
  return after.flatMap((now) => before.filter(({ name }) => name === now.name).map((then): [T, T] => [then, now]));
}

function messageChanges({ run, since }: Comparison): Change[] {
  const isNew = (at: Micros) => since < at && at <= run.end;

  const results = sentMessages(run).flatMap((message): Change[] => {
    const name = message.letter.label;
    const values = { producer: message.producer };
    if (isNew(message.lostAt)) return [{ key: "change.lost", name }];
    if (!isNew(message.answered)) return [];
    if (!message.isAcknowledged) return [{ key: "change.failed", name, values }];
    return [{ key: isConfirmed(message) ? "change.acknowledged" : "change.unconfirmed", name, values }];
  });

  const reads = readingsOf(run)
    .filter(({ processed }) => isNew(processed))
    .map((reading): Change => {
      const key = repeats(run).has(reading) ? "change.read_again" : "change.read";
      return { key, name: reading.record.letter.label, values: { consumer: reading.consumer } };
    });
  return [...results, ...reads];
}

/** A run with many messages has counts in place of letters. */
function countChanges({ before, after }: Comparison): Change[] {
  const countsOf = (it?: ProducerState) => ({
    lost: it?.lost ?? 0,
    failed: (it?.failed ?? 0) + (it?.indefinite ?? 0),
    acknowledged: it?.acknowledged ?? 0,
  });

  return after.producers.flatMap((producer) => {
    const then = countsOf(before.producers.find(({ name }) => name === producer.name));
    const now = countsOf(producer);
    return (["lost", "failed", "acknowledged"] as const)
      .filter((kind) => now[kind] > then[kind])
      .map((kind): Change => ({ key: `change.${kind}_total`, name: producer.name, values: { total: now[kind] } }));
  });
}

function logChanges({ run, since, after }: Comparison): Change[] {
  return run.partitions.flatMap((partition) => {
    const state = after.partitions.find(({ name }) => name === partition.name);

    return (state?.replicas ?? []).flatMap(({ broker, log }) => {
      const then = recordsInLog(run, partition.index, broker, since).kept;
      const now = recordsInLog(run, partition.index, broker, run.end).kept;
      const removed = then.filter((record) => !now.includes(record) && record.offset >= (log?.start ?? 0));
      const duplicates = now.filter(
        ({ message, appended }, index) =>
          appended > since && message !== undefined && now.findIndex((other) => other.message === message) < index,
      );

      const values = { broker: brokerName(run, partition, broker) };
      const hasLostPower = run.film.facts.some(
        ({ at, who, event }) => at > since && who === values.broker && event === "power_lost",
      );
      const byDisk = hasLostPower ? "change.not_on_disk" : "change.gone";
      const key = log?.truncated?.byDisk ? byDisk : "change.truncated";
      return [
        ...removed.map(({ letter }): Change => ({ key, name: letter.label, values })),
        ...duplicates.map(({ letter }): Change => ({ key: "change.duplicate", name: letter.label })),
      ];
    });
  });
}

function leaderChanges({ run, before, after }: Comparison): Change[] {
  return pairs(before.partitions, after.partitions).flatMap(([then, now]): Change[] => {
    const { name, leader, cluster = "" } = now;
    const nameOf = (id: number) => brokerName(run, { cluster }, id);
    if (leader === null && then.leader !== null) return [{ key: "change.no_leader", name }];
    if (leader !== null && leader !== then.leader)
      return [{ key: "change.leader", name, values: { broker: nameOf(leader) } }];

    const runs = (id: number) => after.nodes.some((node) => node.name === nameOf(id) && node.status === "running");
    const isStale = ({ replicas }: PartitionState, id: number) =>
      replicas.some(({ broker, staleLeader }) => broker === id && staleLeader);
    return now.replicas
      .filter(({ broker }) => isStale(then, broker) && !isStale(now, broker) && runs(broker))
      .map(({ broker }) => ({ key: "change.stepped_down", name: nameOf(broker) }));
  });
}

/** The partitions are named only if a broker is left in some of its ISRs, and out of others. */
function isrChanges({ before, after }: Comparison): Change[] {
  return after.nodes.flatMap(({ id, name, cluster }) => {
    const own = pairs(before.partitions, after.partitions).filter(
      ([, now]) => now.cluster === cluster && now.replicas.some(({ broker }) => broker === id),
    );

    return (["left", "joined"] as const).flatMap((way): Change[] => {
      const holds = ({ isr }: PartitionState) => isr.includes(id) === (way === "joined");
      const partitions = own.filter(([then, now]) => !holds(then) && holds(now)).map(([, now]) => now.name);
      if (partitions.length === 0) return [];
      if (own.every(([, now]) => holds(now))) return [{ key: `change.${way}_isr`, name }];
      return [{ key: `change.${way}_isr_of`, name, values: { partitions } }];
    });
  });
}

function processChanges({ run, before, after }: Comparison, target: string | undefined): Change[] {
  const processesOf = ({ nodes, producers, consumers }: ClusterState) => [
    ...nodes.filter(({ rack }) => `rack:${rack}` !== target),
    ...[...producers, ...consumers].filter(({ name }) => run.clients.some((client) => client.name === name)),
  ];
  const statuses = pairs(processesOf(before), processesOf(after)).flatMap(([then, { name, status }]): Change[] => {
    if (name === target || status === then.status || status === "starting" || status === "stopping") return [];
    return [{ key: `change.${status}`, name }];
  });

  const fenced = pairs(before.nodes, after.nodes)
    .filter(([then, now]) => now.fenced && !then.fenced && now.status !== "stopped" && now.status !== "stopping")
    .map(([, { name }]): Change => ({ key: "change.fenced", name }));
  return [...statuses, ...fenced];
}

function controllerChanges({ run, since }: Comparison): Change[] {
  return run.quorums.flatMap(({ leaders }): Change[] => {
    const name = spanAt(leaders, run.end).value;
    if (name === spanAt(leaders, since).value) return [];
    return [name === null ? { key: "change.no_controller", name: "" } : { key: "change.controller", name }];
  });
}

function groupChanges({ run, since, before, after }: Comparison): Change[] {
  const departures = run.film.facts
    .filter(({ kind, at }) => kind === "left" && at > since)
    .map(({ client = "", group = "" }): Change => ({ key: "change.left_group", name: client, values: { group } }));

  const assignments = pairs(before.consumers, after.consumers).flatMap(([then, now]): Change[] => {
    const partitions = now.positions.map(({ partition }) => partition).sort();
    const earlier = then.positions.map(({ partition }) => partition).sort();
    if (now.status !== "running" || partitions.length === 0 || partitions.join() === earlier.join()) return [];
    return [{ key: "change.assigned", name: now.name, values: { partitions } }];
  });

  const states = pairs(before.groups, after.groups).flatMap(([then, { name, state, coordinator, committed }]) => {
    const changes: Change[] = [];
    if (state !== then.state && ["PreparingRebalance", "Reconciling"].includes(state))
      changes.push({ key: "change.rebalance", name });
    if (coordinator !== undefined && coordinator !== then.coordinator)
      changes.push({ key: "change.coordinator", name, values: { broker: coordinator } });
    if (committed.length > 0 && JSON.stringify(committed) !== JSON.stringify(then.committed))
      changes.push({ key: "change.committed", name });
    return changes;
  });
  return [...departures, ...assignments, ...states];
}
