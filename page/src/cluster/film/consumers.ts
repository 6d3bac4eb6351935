/** The partitions and positions of each consumer at any time. */

import { rows } from "../../film/columns.ts";
import type { Film } from "../../film/format.ts";
import type { Run } from "../../run/run.ts";
import { type Micros, spanAt } from "../../run/spans.ts";
import type { ConsumerState, PartitionState } from "../state.ts";
import type { Flights } from "./flights.ts";
import type { Partitions } from "./partitions.ts";
import { isDown, type Processes } from "./processes.ts";
import { OUTCOME } from "./producers.ts";
import { groupBy, latest, totals } from "./series.ts";

interface Move {
  readonly at: Micros;
  readonly offset: number;
}

interface Consumer {
  readonly name: string;
  /** Absent for a command. */
  readonly client?: Film["clients"][number];
  readonly group?: string;
  /** The changes of its position in each partition. */
  readonly moves: ReadonlyMap<number, readonly Move[]>;
  readonly assignments: readonly { at: Micros; partitions?: readonly number[] }[];
  readonly received: readonly { at: Micros; total: number }[];
  readonly failures: readonly { at: Micros; error: number }[];
  readonly ends: readonly { at: Micros }[];
}

/** The consumer's own view of its assignment follows the coordinator's within this time. */
const ASSIGNMENT_DELAY: Micros = 6_000_000;

export class Consumers {
  private readonly all: Consumer[];

  constructor(
    private readonly run: Run,
    private readonly processes: Processes,
    private readonly partitions: Partitions,
    private readonly flights: Flights,
  ) {
    const { film } = run;
    const nameOf = ({ process }: { process: number }) => film.processes[process];
    const reads = groupBy(run.reads, ({ client }) => client);
    const resets = groupBy(rows(film.positions), nameOf);
    const owns = film.facts.filter(({ kind }) => kind === "owns");
    const assignments = groupBy(owns, ({ who = "" }) => who);
    const fatal = rows(film.errors).filter(({ outcome }) => outcome === OUTCOME.clientFailed);
    const failures = groupBy(fatal, nameOf);
    const clients = new Map(film.clients.flatMap((client) => client.processes.map((name) => [name, client] as const)));
    const isConsumer = (name: string) =>
      processes.isCommand(name)
        ? reads.has(name) || resets.has(name) || assignments.has(name)
        : ["consumer", "transactional"].includes(clients.get(name)?.kind ?? "") ||
          (clients.has(name) && reads.has(name));
    this.all = film.processes.filter(isConsumer).map((name) => {
      const read = reads.get(name) ?? [];
      const moves = [
        ...(resets.get(name) ?? []),
        ...read.map(({ at, partition, next }) => ({ at, partition, offset: next })),
      ];
      const client = clients.get(name);
      return {
        name,
        client,
        group: client?.group ?? groupOfCommand(film, assignments.get(name) ?? []),
        moves: groupBy(
          moves.sort((a, b) => a.at - b.at),
          ({ partition }) => partition,
        ),
        assignments: assignments.get(name) ?? [],
        received: totals(read.map(({ at, first, next }) => ({ at, count: next - first }))),
        failures: failures.get(name) ?? [],
        ends: processes.endsOf(name),
      };
    });
  }

  /** Returns the scenario's consumers, and the commands that are running. */
  at(at: Micros, partitions: ReadonlyMap<number, PartitionState>, keepsEnded = false): ConsumerState[] {
    const isShown = ({ name, client, ends }: Consumer) =>
      client !== undefined || !isDown(this.processes.statusAt(name, at)) || (keepsEnded && ends[0]?.at <= at);
    return this.all.filter(isShown).map((consumer) => this.stateOf(consumer, at, partitions));
  }

  private stateOf(consumer: Consumer, at: Micros, partitions: ReadonlyMap<number, PartitionState>): ConsumerState {
    const { name, client, group } = consumer;
    const status = this.processes.statusAt(name, at);
    // A dead consumer is shown where it died. One that has started again has nothing of its predecessor.
    const since = status === "dead" ? 0 : (latest(consumer.ends, at)?.at ?? 0);
    const current = <T extends { at: Micros }>(event: T | undefined) =>
      event && event.at >= since ? event : undefined;
    const owned =
      consumer.assignments.length > 0
        ? (current(latest(consumer.assignments, at))?.partitions ?? [])
        : [...consumer.moves.keys()].filter((index) => current(latest(consumer.moves.get(index), at)));
    const isolation = client?.kind === "transactional" ? "read_committed" : client?.isolation;
    const positionsNow = () =>
      owned.flatMap((index) => {
        const partition = partitions.get(index);
        if (partition === undefined) return [];
        const offset = current(latest(consumer.moves.get(index), at))?.offset;
        const skips = status === "running" && offset !== undefined;
        const position = skips ? pastUndelivered(partition, offset, isolation === "read_committed") : offset;
        return [{ partition: partition.name, offset: position ?? null }];
      });
    const readsFrom = () => this.followerReadBy(name, owned, at);
    let positions: ConsumerState["positions"] | undefined;
    // The getters save the work for consumers that have no row.
    return {
      name,
      status,
      cluster: partitions.get(owned[0])?.cluster ?? client?.cluster,
      group,
      isolation: isolation as ConsumerState["isolation"],
      get positions() {
        positions ??= positionsNow();
        return positions;
      },
      received: latest(consumer.received, at)?.total ?? 0,
      get readsFrom() {
        return readsFrom();
      },
      error: isDown(status) ? this.run.film.texts?.[latest(consumer.failures, at)?.error ?? -1] : undefined,
    };
  }

  private followerReadBy(name: string, owned: readonly number[], at: Micros): string | undefined {
    const fetch = this.flights.lastFetch(name, at);
    if (fetch === undefined || owned.length === 0) return undefined;
    const hadLed = (index: number) => {
      const partition = this.run.partitions[index];
      return this.partitions.brokerName(partition, spanAt(partition.history, fetch.sent).value.leader) === fetch.from;
    };
    const read = this.all.find((consumer) => consumer.name === name)?.moves.keys() ?? [];
    return [...read].some(hadLed) ? undefined : fetch.from;
  }
}

/** Returns the position after the markers and aborted records at `offset`, which a poll passes without returning them. */
function pastUndelivered(partition: PartitionState, offset: number, readsCommitted: boolean): number {
  const limit = (readsCommitted ? partition.lastStableOffset : undefined) ?? partition.highWatermark ?? 0;
  const leader = partition.replicas.find(({ broker }) => broker === partition.leader);
  let position = offset;
  while (position < limit) {
    const range = partition.transactions?.find(({ first, next }) => first <= position && position < next);
    if (readsCommitted && range?.state === "aborted") position = range.next;
    else if (leader?.log?.recordAt?.(position)?.marker !== undefined) position++;
    else break;
  }
  return position;
}

/** Finds the group of a command, which the film does not name, by the assignment that the command received. */
function groupOfCommand(film: Film, assignments: Consumer["assignments"]): string | undefined {
  const first = assignments.find(({ partitions }) => partitions?.length) ?? assignments[0];
  if (first === undefined) return undefined;
  const owned = first.partitions ?? [];
  const matches = ({ partitions }: { partitions: readonly number[] }) =>
    partitions.length === owned.length && partitions.every((index) => owned.includes(index));
  const isRecent = (at: Micros) => at <= first.at && first.at - at <= ASSIGNMENT_DELAY;
  return film.facts.findLast(({ kind, at, members }) => kind === "assigned" && isRecent(at) && members?.some(matches))
    ?.group;
}
