/** Builds the snapshot of a run at any time. The indexes are built once per run, so a seek only looks values up. */

import { memoize } from "../run/memoize.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { Consumers } from "./film/consumers.ts";
import { Flights } from "./film/flights.ts";
import { Groups } from "./film/groups.ts";
import { timersAt } from "./film/mechanism.ts";
import { Partitions } from "./film/partitions.ts";
import { Processes } from "./film/processes.ts";
import { Producers } from "./film/producers.ts";
import type { ClusterState } from "./state.ts";

function indexOf(run: Run) {
  return memoize(run, "cluster index", () => {
    const processes = new Processes(run);
    const partitions = new Partitions(run, processes);
    const flights = new Flights(run);
    const consumers = new Consumers(run, processes, partitions, flights);
    const [producers, groups] = [new Producers(run, processes), new Groups(run, processes)];
    return { processes, partitions, flights, consumers, producers, groups };
  });
}

interface Extras {
  readonly flights?: boolean;
  /** Keeps all console producers and consumers that have ended. */
  readonly endedCommands?: boolean;
}

export function clusterStateAt(run: Run, at: Micros, options: Extras = {}): ClusterState {
  const index = indexOf(run);
  const nodes = index.processes.nodesAt(at);
  const partitions = index.partitions.at(at);
  const consumers = index.consumers.at(at, partitions, options.endedCommands);
  const producers = index.producers.namesAt(at, options.endedCommands);
  const shown = new Set([...nodes, ...consumers].map(({ name }) => name).concat(producers));
  const others = run.clients
    .filter(({ name }) => !shown.has(name))
    .map(({ name, kind }) => ({ name, kind, status: index.processes.statusAt(name, at) }));
  for (const { name } of others) shown.add(name);
  const links = index.processes.linksAt(at, shown);
  return {
    nodes,
    partitions: [...partitions.values()],
    producers: producers.map((name) => index.producers.stateOf(name, at, { nodes, partitions, links })),
    consumers,
    groups: index.groups.at(at, partitions),
    others,
    links,
    at,
    timers: timersAt(run.film, at),
    flights: options.flights ? index.flights.at(at) : undefined,
  };
}

const SAMPLES = 8;

/** Returns snapshots at even distances, the last of them at the end of the run. */
export function samplesOf(run: Run): readonly ClusterState[] {
  return memoize(run, "cluster samples", () =>
    Array.from({ length: SAMPLES }, (_, index) => clusterStateAt(run, (run.end * (index + 1)) / SAMPLES)),
  );
}
