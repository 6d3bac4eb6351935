/** The snapshot of a run as the course draws it. If the run is small, each message is in it as a letter. */

import { rows } from "../film/columns.ts";
import { memoize } from "../run/memoize.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { type Placed, placedRecords, recordsInLog, type SentMessage, sentMessages } from "./film/letters.ts";
import { isDown } from "./film/processes.ts";
import { acksAt } from "./film/producers.ts";
import { type Reading, readingsOf } from "./film/readings.ts";
import { recordsOf } from "./film/records.ts";
import { clusterStateAt } from "./from-film.ts";
import LIMITS from "./limits.json";
import type { Chip, ClusterState, ConsumerState, LetterRoom, PartitionState, ProducerState } from "./state.ts";
import { lengthOf } from "./text.ts";

/** Returns true if letters can tell all that happens to the messages of a run. Otherwise it has counts and bars. */
export function hasLetters(run: Run): boolean {
  return memoize(run, "has letters", () => {
    const { film, clients } = run;
    const limits = LIMITS.letters;
    const isSmall =
      run.messages.sent.length <= limits.messages &&
      run.partitions.length <= limits.partitions &&
      run.quorums.length <= 1 &&
      film.nodes.filter(({ roles }) => roles.includes("broker")).length <= limits.brokers &&
      limits.kinds.every((kind) => clients.filter((client) => client.kind === kind).length <= limits.clients) &&
      clients.every(({ kind }) => limits.kinds.includes(kind));
    // Retries can put a message into a log twice.
    if (!isSmall || longestLog(run.logs) > 2 * limits.messages) return false;

    const hasTransactions = run.markers.length > 0 || rows(film.transactional).length > 0;
    const hasValues = film.records !== undefined && (longestLog(run.logs) === 0 || placedRecords(run).length > 0);
    return hasValues && !hasTransactions;
  });
}

function longestLog(logs: Run["logs"]): number {
  return logs.flatMap(({ changes }) => changes).reduce((end, { next }) => Math.max(end, next), 0);
}

export function pictureAt(run: Run, at: Micros): ClusterState {
  if (!hasLetters(run)) return withReadRecords(run, at, clusterStateAt(run, at));

  const state = clusterStateAt(run, at, { endedCommands: true });
  const producers = state.producers.map((producer) => withSentLetters(run, at, producer));
  const consumers = state.consumers.map((consumer) => withReadLetters(run, at, consumer));
  return {
    ...state,
    hasLetters: true,
    partitions: state.partitions.map((partition) => withLogLetters(run, at, partition)),
    producers: withoutOldCommands(run, producers, ({ letters }) => letters?.acknowledged),
    consumers: withoutOldCommands(run, consumers, ({ letters }) => letters?.processed),
    others: [],
  };
}

/** A run can have few messages and yet no letters, as with transactions. Its consumers still name what they have read. */
function withReadRecords(run: Run, at: Micros, state: ClusterState): ClusterState {
  const { messages } = LIMITS.letters;
  if (run.messages.sent.length > messages || recordsOf(run).length > 2 * messages) return state;

  const consumers = state.consumers.map((consumer) => {
    const own = readingsOf(run).filter((reading) => reading.consumer === consumer.name && reading.received <= at);
    return { ...consumer, read: own.map(({ record }) => record.letter) };
  });
  return { ...state, consumers };
}

/** True if a message replaces or deletes an earlier one, which only their keys can show. */
function keysMatter(run: Run): boolean {
  return (run.film.compactions?.at.length ?? 0) > 0 || recordsOf(run).some(({ value }) => value === null);
}

/** A command that has ended gives way to the next, unless it is the witness of a lost message. */
function withoutOldCommands<T extends ProducerState | ConsumerState>(
  run: Run,
  clients: readonly T[],
  chipsOf: (client: T) => readonly Chip[] | undefined,
): T[] {
  const commands = clients.filter(({ name }) => !run.clients.some((client) => client.name === name));
  const order = ({ name }: T) => run.film.processes.indexOf(name);
  const earlier = commands.sort((a, b) => order(a) - order(b)).slice(0, -1);
  return clients.filter(
    (client) => !earlier.includes(client) || !isDown(client.status) || chipsOf(client)?.some(isLost),
  );
}

const isLost = ({ state }: Chip) => state === "lost";

function stateOf(message: SentMessage | undefined, at: Micros): Chip["state"] {
  return message !== undefined && message.lostAt <= at ? "lost" : "settled";
}

function awaitsStart(run: Run, name: string, at: Micros): boolean {
  const client = run.clients.find((client) => client.name === name);
  return client?.status.every(({ from, value }) => from > at || value === "stopped") ?? false;
}

function withSentLetters(run: Run, at: Micros, producer: ProducerState): ProducerState {
  const own = sentMessages(run).filter((message) => message.producer === producer.name && message.sent <= at);
  const answered = own.filter((message) => message.answered <= at);
  const chip = (message: SentMessage): Chip => ({
    letter: message.letter,
    state: stateOf(message, at),
    isAssumed: acksAt(run.film, producer.name, message.sent) === "0",
  });
  const pending = ({ letter }: SentMessage): Chip => ({ letter, state: "pending" });

  const letters = {
    acknowledged: answered.filter(({ isAcknowledged }) => isAcknowledged).map(chip),
    waiting: own.filter((message) => message.answered > at).map(pending),
    failed: answered.filter(({ isAcknowledged }) => !isAcknowledged).map(pending),
  };
  return { ...producer, letters, awaitsStart: awaitsStart(run, producer.name, at) };
}

function withLogLetters(run: Run, at: Micros, partition: PartitionState): PartitionState {
  const { name, topic, cluster, leader, epoch, isr, minIsr, highWatermark = 0 } = partition;
  const index = run.partitions.findIndex((other) => other.name === name);
  // A leader that is down, and has lost the end of its log, says nothing about what was committed.
  const committedEnd = partition.watermarkBeforeLoss ?? highWatermark;
  const hasReference = leader !== null && partition.watermarkBeforeLoss === undefined;
  const leaderLog = hasReference ? recordsInLog(run, index, leader, at).kept : null;

  // A record of an old leader is not committed just because its offset is below the new leader's high watermark.
  const isCommitted = (record: Placed) => record.offset < committedEnd && (leaderLog?.includes(record) ?? true);
  const chip = (record: Placed): Chip => {
    const state = stateOf(record.message, at);
    return { letter: record.letter, state: state === "lost" || isCommitted(record) ? state : "pending" };
  };

  const replicas = partition.replicas.map(({ broker, log, staleLeader }) => {
    const { kept, dropped } = recordsInLog(run, index, broker, at);
    const isRemoved = ({ offset }: Placed) => offset < (log?.start ?? 0) || log?.recordAt?.(offset)?.removed;
    const cells = kept
      .filter((record) => !isRemoved(record))
      .map((record) => ({ ...chip(record), offset: record.offset, epoch: record.epoch }));
    return { broker, log, staleLeader, letters: { cells, dropped: dropped.map(chip).filter(isLost) } };
  });
  const room = roomOf(run, topic);
  return { name, topic, cluster, leader, epoch, isr, minIsr, highWatermark: committedEnd, replicas, room };
}

function roomOf(run: Run, topic: string): LetterRoom {
  return memoize(run, `letter room ${topic}`, () => {
    const isOfTopic = ({ partition }: { partition: number }) => run.partitions[partition].topic === topic;
    const logs = run.logs.filter(isOfTopic);
    const records = placedRecords(run).filter(isOfTopic);
    const lostBy = ({ partition, broker }: Run["logs"][number]) =>
      recordsInLog(run, partition, broker, run.end).dropped.filter((it) => stateOf(it.message, run.end) === "lost");
    return {
      cells: longestLog(logs),
      dropped: Math.max(0, ...logs.map((log) => lostBy(log).length)),
      labelLength: Math.max(1, ...records.map(({ letter }) => lengthOf(letter.label))),
      keyLength: Math.max(0, ...records.map(({ letter }) => lengthOf(letter.key ?? ""))),
    };
  });
}

function withReadLetters(run: Run, at: Micros, consumer: ConsumerState): ConsumerState {
  const own = readingsOf(run).filter((reading) => reading.consumer === consumer.name && reading.received <= at);
  const open = own.filter(({ processed }) => processed > at);
  const pending = ({ record }: Reading): Chip => ({ letter: record.letter, state: "pending" });
  const chip = (reading: Reading): Chip => ({
    letter: reading.record.letter,
    state: stateOf(reading.record.message, at),
    isRepeat: repeats(run).has(reading),
  });

  const letters = {
    showsKeys: keysMatter(run),
    isSlow: (run.film.processing?.at.length ?? 0) > 0,
    processed: own.filter(({ processed }) => processed <= at).map(chip),
    working: open.filter(({ ended }) => ended > at).map(pending),
    abandoned: open.filter(({ ended }) => ended <= at).map(pending),
  };
  return { ...consumer, letters, awaitsStart: awaitsStart(run, consumer.name, at) };
}

/** Returns the readings of a message that their consumer, or another member of its group, had processed before. */
export function repeats(run: Run): ReadonlySet<Reading> {
  return memoize(run, "repeated readings", () => {
    const ownerOf = ({ consumer }: Reading) => run.clients.find(({ name }) => name === consumer)?.group ?? consumer;
    const identityOf = ({ record }: Reading) => record.message ?? record;
    const all = readingsOf(run);

    const isRepeat = (reading: Reading, index: number) =>
      all
        .slice(0, index)
        .some(
          (earlier) =>
            earlier.processed <= reading.processed &&
            identityOf(earlier) === identityOf(reading) &&
            ownerOf(earlier) === ownerOf(reading),
        );
    return new Set(all.filter(isRepeat));
  });
}

/** Returns a text that changes whenever a process, a link, a role or a letter does. Timers and counts are left out. */
export function pictureKey(run: Run, at: Micros): string {
  const { nodes, links, partitions, producers, consumers, groups, hasLetters } = pictureAt(run, at);
  // A client is seen to run from the moment at which it is started.
  const seen = ({ status }: ProducerState | ConsumerState) => (status === "starting" ? "running" : status);
  return JSON.stringify([
    nodes,
    links,
    partitions.map(({ name, leader, isr, minIsr }) => [name, leader, isr, minIsr]),
    producers.map((it) => [it.name, seen(it), it.acks, it.letters]),
    consumers.map((it) => [it.name, seen(it), it.letters, it.positions.map(({ partition }) => partition)]),
    hasLetters && groups.map(({ committed }) => committed),
    hasLetters && partitions.map(({ highWatermark }) => highWatermark),
    hasLetters && partitions.map(({ replicas }) => replicas.map((it) => [it.broker, it.staleLeader, it.letters])),
  ]);
}

/** Returns the names of the acknowledged letters that are lost at this moment. */
export function lostNames({ producers }: ClusterState): string[] {
  const acknowledged = producers.flatMap(({ letters }) => letters?.acknowledged ?? []);
  return acknowledged.filter(isLost).map(({ letter }) => letter.name);
}
