/** What each producer has sent until a time, and what its messages wait for. */

import { rows } from "../../film/columns.ts";
import { label } from "../../labels.ts";
import { NEVER } from "../../run/messages.ts";
import type { Run } from "../../run/run.ts";
import type { Micros } from "../../run/spans.ts";
import type { LinkFault, NodeState, PartitionState, ProducerState } from "../state.ts";
import { statusWord } from "../text.ts";
import { isDown, type Processes } from "./processes.ts";
import { countUntil, groupBy, latest, totals } from "./series.ts";

/** A shorter wait is the ordinary time of a request, and needs no reason. */
const NOTICEABLE_WAIT: Micros = 100_000;

/** Values of the column `outcome` of the table `errors`. */
export const OUTCOME = { retried: 0, failed: 1, requestFailed: 2, clientFailed: 3 } as const;

/** The sorted times at which the messages of a producer reached each state. */
interface History {
  readonly sent: Float64Array;
  readonly settled: Float64Array;
  readonly acknowledged: Float64Array;
  readonly failed: Float64Array;
  readonly indefinite: Float64Array;
  readonly lost: Float64Array;
  /** For each message in the order of `sent`: when it and all before it were settled, and its partition. */
  readonly allSettled: Float64Array;
  readonly partitions: Int32Array;
}

export interface Surroundings {
  readonly nodes: readonly NodeState[];
  readonly partitions: ReadonlyMap<number, PartitionState>;
  readonly links: readonly LinkFault[];
}

export class Producers {
  private readonly histories = new Map<string, History>();
  private readonly errors;
  private readonly failures;
  private readonly resends;

  constructor(
    private readonly run: Run,
    private readonly processes: Processes,
  ) {
    const { film, messages } = run;
    const byProcess = groupBy(messages.sent.keys(), (index) => film.processes[messages.producer[index]]);
    const declared = film.clients.flatMap(({ kind, processes }) =>
      kind === "producer" || kind === "transactional" ? processes : [],
    );
    for (const name of new Set([...declared, ...Object.keys(film.command_acks ?? {}), ...byProcess.keys()])) {
      this.histories.set(name, historyOf(run, byProcess.get(name) ?? [], processes.endsOf(name)));
    }
    const errors = rows(film.errors);
    const nameOf = ({ process }: { process: number }) => film.processes[process];
    const isFailure = ({ outcome }: { outcome: number }) =>
      outcome === OUTCOME.failed || outcome === OUTCOME.clientFailed;
    this.errors = groupBy(errors, nameOf);
    this.failures = groupBy(errors.filter(isFailure), nameOf);
    this.resends = new Map([...groupBy(rows(film.resends), nameOf)].map(([name, all]) => [name, totals(all)]));
  }

  /** Returns the scenario's producers, the commands that are producing, and the last command that has ended. */
  namesAt(at: Micros, keepsEnded = false): string[] {
    const { processes } = this;
    const begun = [...this.histories].filter(([name, { sent }]) => !processes.isCommand(name) || sent[0] <= at);
    const names = begun.map(([name]) => name);
    if (keepsEnded) return names;

    const ended = names.filter((name) => processes.isCommand(name) && isDown(processes.statusAt(name, at)));
    const hidden = new Set(ended.sort((a, b) => processes.changedAt(a, at) - processes.changedAt(b, at)).slice(0, -1));
    return names.filter((name) => !hidden.has(name));
  }

  stateOf(name: string, at: Micros, around: Surroundings): ProducerState {
    const history = this.histories.get(name) as History;
    const { texts = [] } = this.run.film;
    const oldest = countUntil(history.allSettled, at);
    const since = history.sent[oldest] ?? at;
    const error = latest(this.errors.get(name), at);
    const acks = acksAt(this.run.film, name, at);
    const reason = () =>
      obstacle(name, acks, around.partitions.get(history.partitions[oldest]), around) ??
      (error !== undefined && error.at >= since ? texts[error.error] : undefined);
    return {
      name,
      status: this.processes.statusAt(name, at),
      acks,
      acknowledged: countUntil(history.acknowledged, at),
      waiting: countUntil(history.sent, at) - countUntil(history.settled, at),
      failed: countUntil(history.failed, at),
      indefinite: countUntil(history.indefinite, at),
      lost: countUntil(history.lost, at),
      retried: latest(this.resends.get(name), at)?.total,
      waitsFor: at - since >= NOTICEABLE_WAIT ? reason() : undefined,
      error: texts[latest(this.failures.get(name), at)?.error ?? -1],
    };
  }
}

/** Returns the `acks` that a producer gives to a message which it sends at this time. */
export function acksAt(film: Run["film"], producer: string, at: Micros): string | undefined {
  const change = film.acks_changes?.findLast((change) => change.process === producer && change.at <= at);
  const client = film.clients.find(({ processes }) => processes.includes(producer));
  return change?.acks ?? client?.acks ?? film.command_acks?.[producer];
}

function historyOf({ messages }: Run, indexes: readonly number[], ends: readonly { at: Micros }[]): History {
  const { sent, answered, acked, lostAt, fate } = messages;
  const sorted = (timeOf: (index: number) => Micros) =>
    new Float64Array(indexes.map(timeOf)).filter((at) => at !== NEVER).sort();
  // A message without a result waits until its process ends.
  const settledAt = (index: number) =>
    answered[index] !== NEVER
      ? answered[index]
      : (ends.find(({ at }) => at >= sent[index])?.at ?? Number.POSITIVE_INFINITY);
  let all = 0;
  return {
    sent: sorted((index) => sent[index]),
    settled: sorted(settledAt),
    acknowledged: sorted((index) => acked[index]),
    failed: sorted((index) => (fate[index] === "failed" ? answered[index] : NEVER)),
    indefinite: sorted((index) => (fate[index] === "indefinite" ? answered[index] : NEVER)),
    lost: sorted((index) => lostAt[index]),
    allSettled: new Float64Array(indexes.map((index) => (all = Math.max(all, settledAt(index))))),
    partitions: new Int32Array(indexes.map((index) => messages.partition[index])),
  };
}

/** Returns what in the cluster keeps a partition from acknowledging a producer's messages. */
function obstacle(
  producer: string,
  acks: string | undefined,
  partition: PartitionState | undefined,
  { nodes, links }: Surroundings,
): string | undefined {
  if (partition === undefined) return undefined;
  const nodeOf = (id: number | null) => nodes.find((node) => node.id === id && node.cluster === partition.cluster);
  const isCut = (a: string, b: string) =>
    links.some(({ kind, from, to }) => kind === "cut" && ((from === a && to === b) || (from === b && to === a)));
  const isAway = ({ status }: NodeState) => status !== "running" && status !== "stopping";
  const about = ({ name, status }: NodeState) => ({ broker: name, status: statusWord(status) });
  const leader = nodeOf(partition.leader);
  if (leader === undefined) return label("picture.wait.no_leader", { partition: partition.name });
  if (isAway(leader)) return label("picture.wait.leader_away", about(leader));
  if (isCut(producer, leader.name)) return label("picture.wait.leader_cut", about(leader));
  if (acks !== "all") return undefined;
  if (partition.isr.length < Math.min(partition.minIsr ?? 1, partition.replicas.length))
    return label("picture.wait.below_min_isr");
  for (const follower of partition.isr.map(nodeOf)) {
    if (follower === undefined) continue;
    if (isAway(follower)) return label("picture.wait.follower_away", about(follower));
    if (isCut(follower.name, leader.name)) return label("picture.wait.follower_cut", about(follower));
  }
  return undefined;
}
