/**
 * What the drawing must show of racks, controllers, the minimum ISR, epochs, disks, timers and `__consumer_offsets`, if
 * all of these parts are drawn. Like lesson-truth.ts, it reads only the film.
 */

import type { Film } from "../src/film/format.ts";
import { decode, type Truth } from "./lesson-truth.ts";

/** Returns sorted lines, each of which begins with the name of its part. */
export function mechanismAt(truth: Truth, at: number): string[] {
  const { film } = truth;
  const brokers = film.nodes.filter(({ roles }) => roles.includes("broker"));
  return [
    ...brokers.filter(({ rack }) => rack).map(({ name, rack }) => `racks: ${name} in ${rack}`),
    ...controllerLines(truth, at),
    ...film.partitions.flatMap((_, partition) => partitionLines(truth, partition, at)),
    ...timerLines(film, at),
    ...offsetsLines(film, at),
  ].sort();
}

function controllerLines(truth: Truth, at: number): string[] {
  const { facts, nodes } = truth.film;
  const past = facts.filter((fact) => fact.at <= at);
  const election = past.findLastIndex(({ kind }) => kind === "elected");
  const winner = past[election].who ?? "";
  const hasEnded = past
    .slice(election)
    .some(
      ({ who, state, active, event }) =>
        who === winner && (state === "down" || active === false || event === "LeaderResigned"),
    );

  const controllers = nodes.filter(({ roles }) => roles.includes("controller"));
  const alive = controllers.filter(
    ({ name }) => !["down", "halted", "paused"].includes(truth.processState(name, at) ?? "down"),
  );
  const active = alive.find(({ name }) => name === winner && !hasEnded);
  // A controller's box has room for one of its status, its timer and its rack.
  const hasTimer = (name: string) => timerLines(truth.film, at).some((line) => line.includes(` ${name} `));
  const rackOf = ({ name, rack, roles }: Film["nodes"][number]) =>
    rack && roles.length === 1 && !hasTimer(name) ? `rack ${rack}` : "";

  const majority = Math.ceil((controllers.length + 1) / 2);
  const rule = active === undefined && alive.length >= majority ? "none is active" : `needs ${majority}`;
  return [
    `controllers: ${alive.length} of ${controllers.length} alive, ${rule}`,
    ...controllers.map((node) =>
      `controllers: ${node === active ? "★ " : ""}${node.id} ${truth.statusOf(node.name, at) || rackOf(node)}`.trim(),
    ),
  ];
}

function partitionLines(truth: Truth, partition: number, at: number): string[] {
  const { film } = truth;
  const { topic, partition: number } = film.partitions[partition];
  const name = `${topic}-${number}`;
  const { leader, epoch, replicas } = truth.stateOf(partition, at);

  const settings = film.facts.filter((fact) => fact.name === "min.insync.replicas" && fact.at <= at);
  const valueOn = (resource: string) => settings.findLast((fact) => fact.resource === resource)?.value;
  const minimum = Number(valueOn(`topic ${topic}`) ?? valueOn("broker default") ?? 1);
  const lines = [`epochs: ${name} is in ${epoch}`];
  if (leader >= 0) lines.push(`min-isr: ${name} needs ${Math.min(minimum, replicas.length)}`);

  const flushes = decode(film.flushed).filter((row) => row.partition === partition && row.at <= at);
  for (const { id, name: broker } of film.nodes.filter(({ id }) => replicas.includes(id))) {
    const { log } = truth.logOf(partition, id, at);
    const flushed = flushes.findLast(({ process }) => film.processes[process] === broker)?.offset ?? 0;
    if (log.length > 0)
      lines.push(`epochs: ${name} on ${broker} has ${log.map((entry) => `e${entry.epoch}`).join(" ")}`);
    if (flushed < log.length) lines.push(`disk: ${name} on ${broker} is not on disk from ${flushed}`);
  }
  return lines;
}

/** Each process shows its next timer. That of a producer is shown only while all timers are those of producers. */
function timerLines({ timers = [], clients }: Film, at: number): string[] {
  const running = timers.filter(({ since, until }) => since <= at && at < (until ?? Infinity));
  const isOfProducer = ({ process }: { process: string }) =>
    clients.some(({ name, kind }) => name === process && kind === "producer");
  const next = (some: typeof timers) =>
    some.reduce((first, timer) => (timer.deadline < first.deadline ? timer : first));

  return [...new Set(running.map(({ process }) => process))].flatMap((process) => {
    const timer = next(running.filter((it) => it.process === process));
    if (isOfProducer(timer) && !running.every(isOfProducer)) return [];
    const seconds = Math.max(0, Math.ceil((timer.deadline - at) / 1e6));
    return `timers: ${process} ${timer.kind} ${isOfProducer(timer) ? "timeout " : ""}${seconds} s`;
  });
}

function offsetsLines({ offsets_partitions: changes = [], nodes }: Film, at: number): string[] {
  const latest = new Map(changes.filter((change) => change.at <= at).map((change) => [change.number, change]));
  return [...latest.values()].flatMap(({ number, leader, replicas, isr }) =>
    nodes
      .filter(({ id }) => replicas.includes(id))
      .map(({ id, name }) => {
        const duty = id === leader ? "★ coordinator" : "has the commits";
        return `offsets-topic: __consumer_offsets-${number} on ${name} ${duty}${isr.includes(id) ? ", framed" : ""}`;
      }),
  );
}
