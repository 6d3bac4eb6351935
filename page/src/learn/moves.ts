/** The things that travel in a small run: messages, fetches, acknowledgements, commits, votes and heartbeats. */

import { isConfirmed, placedRecords, recordsInLog, type SentMessage, sentMessages } from "../cluster/film/letters.ts";
import { OUTCOME } from "../cluster/film/producers.ts";
import { readingsOf } from "../cluster/film/readings.ts";
import { clusterStateAt } from "../cluster/from-film.ts";
import { cellPlace } from "../cluster/log-letters.tsx";
import type { Letter } from "../cluster/state.ts";
import { rows } from "../film/columns.ts";
import { type Frame, framesBetween } from "../run/frames.ts";
import { memoize } from "../run/memoize.ts";
import { brokerName, nodeOf, type Run } from "../run/run.ts";
import { type Micros, spanAt } from "../run/spans.ts";

/** Moves that follow each other within this time belong to one exchange. */
export const TOGETHER: Micros = 5_000;

export type MoveKind =
  | "send"
  | "fetch"
  | "copy"
  /** A follower's next fetch after a copy, whose offset confirms the record to the leader. */
  | "confirm"
  | "truncate"
  | "ack"
  | "refusal"
  | "read"
  | "commit"
  | "candidacy"
  | "vote"
  | "heartbeat";

export interface Move {
  readonly kind: MoveKind;
  /** The time of its arrival, or of its departure if it never arrives. */
  readonly at: Micros;
  /** Names of places in the picture: a process, `controller`, or the result of `cellPlace`. */
  readonly from: string;
  readonly to: string;
  readonly letter?: Letter;
  readonly isDropped?: boolean;
  /** The index of its partition, if it is about one. */
  readonly partition?: number;
  /** The follower or consumer that fetches, for a fetch and for its response. */
  readonly fetcher?: string;
}

/** Returns all moves in the order of the run. The script adds the request that a copy, a read or a vote answers. */
export function movesOf(run: Run): readonly Move[] {
  return memoize(run, "moves", () => {
    const frames = framesBetween(run, 0, run.end, Infinity);
    const appends = appendMoves(run);
    const all = [
      ...appends,
      ...confirmMoves(run, frames, appends),
      ...truncateMoves(run),
      ...answerMoves(run),
      ...fruitlessMoves(run, frames, appends),
      ...readMoves(run),
      ...commitMoves(run),
      ...voteMoves(run, frames),
      ...heartbeatMoves(frames),
    ];
    return all.sort((a, b) => a.at - b.at);
  });
}

interface Append extends Move {
  readonly broker: string;
  readonly offset: number;
  /** The broker that has the record from its producer, or has served the copy. */
  readonly leader: string;
}

/** The first append of a record is the arrival of a producer's message. Each later one is a follower's copy. */
function appendMoves(run: Run): Append[] {
  const appends = rows(run.film.appends);

  return placedRecords(run).flatMap(({ letter, partition: index, offset, epoch, message }) => {
    const partition = run.partitions[index];
    const own = appends.filter(
      (row) => row.partition === index && row.epoch === epoch && row.first <= offset && offset <= row.last,
    );

    return own.map(({ at, process }, order): Append => {
      const broker = run.film.processes[process];
      const to = cellPlace(partition.name, broker, offset);
      const append = { at, to, letter, partition: index, offset, broker };
      if (order === 0) return { ...append, kind: "send", from: message?.producer ?? broker, leader: broker };

      const leader = followedBy(run, broker, index, at);
      return { ...append, kind: "copy", from: cellPlace(partition.name, leader, offset), fetcher: broker, leader };
    });
  });
}

/** Returns the broker from which a follower fetches. The controller may have chosen another leader meanwhile. */
function followedBy(run: Run, broker: string, partition: number, at: Micros): string {
  const follows = run.film.facts.findLast(
    (fact) => fact.kind === "follows" && fact.who === broker && fact.partition === partition && fact.at <= at,
  );
  return brokerName(run, run.partitions[partition], follows?.leader ?? -1);
}

function confirmMoves(run: Run, frames: readonly Frame[], appends: readonly Append[]): Move[] {
  const fetches = frames.filter(({ name }) => name === "Fetch");
  const watermarks = rows(run.film.watermarks);
  const moves = new Map<string, Move>();

  // The film of a session has only the recent frames, and none of those confirms an old copy.
  for (const copy of appends.filter(({ kind, at }) => kind === "copy" && at >= (frames[0]?.sent ?? Infinity))) {
    const { broker, leader, partition, offset, letter } = copy;
    const next = fetches.find(({ from, to, sent }) => from === broker && to === leader && sent >= copy.at);
    if (next === undefined || next.taken === null) continue;

    // Only the last follower's fetch changes the picture. Those that are just ahead of it fly with it.
    const { taken } = next;
    const passed = watermarks.find(
      (row) => row.partition === partition && run.film.processes[row.process] === leader && row.offset > offset,
    );
    const at = passed !== undefined && taken <= passed.at && passed.at <= taken + TOGETHER ? passed.at : taken;
    const move: Move = { kind: "confirm", at, from: copy.to, to: copy.from, letter, partition, fetcher: broker };
    moves.set(`${next.index} ${partition}`, move);
  }
  return [...moves.values()];
}

/** A follower learns from the response to its fetch where its log differs from the leader's. */
function truncateMoves(run: Run): Move[] {
  return run.film.facts.flatMap(({ kind, at, who = "", partition, from = 0, to = 0 }): Move[] => {
    if (kind !== "truncated" || partition === undefined || from <= to) return [];
    const { name } = run.partitions[partition];
    const source = cellPlace(name, followedBy(run, who, partition, at), to);
    return [{ kind: "truncate", at, from: source, to: cellPlace(name, who, to), partition, fetcher: who }];
  });
}

function answerMoves(run: Run): Move[] {
  const acknowledgements = sentMessages(run)
    .filter(isConfirmed)
    .map((message): Move => {
      const { answered, producer, letter, partition } = message;
      return { kind: "ack", at: answered, from: placeOfAnswer(run, message), to: producer, letter, partition };
    });

  // Other errors, such as timeouts, come from the producer itself.
  const refusals = rows(run.film.errors)
    .filter(({ outcome, error }) => outcome === OUTCOME.retried && run.film.texts?.[error] === "NOT_ENOUGH_REPLICAS")
    .map(({ at, process, partition: index }): Move => {
      const partition = run.partitions[index];
      const leader = brokerName(run, partition, spanAt(partition.history, at).value.leader ?? -1);
      return { kind: "refusal", at, from: leader, to: run.film.processes[process] };
    });
  return [...acknowledgements, ...refusals];
}

/** Returns the record's cell at the broker that has acknowledged it, which may be a leader that was replaced. */
function placeOfAnswer(run: Run, message: SentMessage): string {
  const partition = run.partitions[message.partition];
  const state = clusterStateAt(run, message.answered).partitions.find(({ name }) => name === partition.name);
  const hasRecord = (broker: number) =>
    recordsInLog(run, partition.index, broker, message.answered).kept.some((record) => record.message === message);

  const leaders = (state?.replicas ?? []).filter(({ broker, staleLeader }) => staleLeader || broker === state?.leader);
  const broker = leaders.find(({ broker }) => hasRecord(broker))?.broker ?? state?.leader ?? -1;
  return cellPlace(partition.name, brokerName(run, partition, broker), message.offset);
}

/** Returns the requests of producers that added nothing to a log, and the responses that never arrived. */
function fruitlessMoves(run: Run, frames: readonly Frame[], appends: readonly Append[]): Move[] {
  // A frame does not say which messages it has, so it gets a letter only if the broker has led no other's partition.
  const onlyOpenLetter = (producer: string, broker: string, at: Micros) => {
    const open = sentMessages(run).filter((it) => it.producer === producer && it.sent <= at && at <= it.answered);
    const possible = open.filter(({ partition: index }) => {
      const partition = run.partitions[index];
      return (
        partition?.history.some(
          ({ from, value }) => from <= at && nodeOf(run, partition, value.leader)?.name === broker,
        ) ?? true
      );
    });
    return possible.length === 1 ? possible[0].letter : undefined;
  };
  // A request has added a record if it is the last one that reached the broker before the append.
  const requests = frames.filter(({ name }) => name === "Produce");
  const appended = new Set(
    appends
      .filter(({ kind }) => kind === "send")
      .map((append) =>
        requests.findLast(
          ({ from, to, taken }) => from === append.from && to === append.broker && (taken ?? Infinity) <= append.at,
        ),
      ),
  );

  return frames.flatMap((frame): Move[] => {
    const { name, from, to, sent, taken } = frame;
    const isDropped = taken === null;
    if (name === "Produce" && !appended.has(frame))
      return [{ kind: "send", at: taken ?? sent, from, to, letter: onlyOpenLetter(from, to, sent), isDropped }];
    if (name === "Produce answer" && isDropped)
      return [{ kind: "ack", at: sent, from, to, letter: onlyOpenLetter(to, from, sent), isDropped }];
    return [];
  });
}

function readMoves(run: Run): Move[] {
  return readingsOf(run).map(({ received, record, broker, consumer }) => {
    const from = cellPlace(run.partitions[record.partition].name, broker, record.offset);
    return {
      kind: "read",
      at: received,
      from,
      to: consumer,
      letter: record.letter,
      partition: record.partition,
      fetcher: consumer,
    };
  });
}

/** Returns the commits that move a group's mark, each from the member that has read the record before it. */
function commitMoves(run: Run): Move[] {
  const commits = rows(run.film.commits);

  return commits.flatMap(({ at, group, partition, offset }, index): Move[] => {
    const previous = commits.slice(0, index).findLast((it) => it.group === group && it.partition === partition);
    const isMember = (name: string) => run.clients.find((it) => it.name === name)?.group === run.film.groups?.[group];
    const reading = readingsOf(run).findLast(
      ({ consumer, record, received }) =>
        isMember(consumer) && record.partition === partition && record.offset === offset - 1 && received <= at,
    );
    if (previous?.offset === offset || reading === undefined) return [];
    const to = cellPlace(run.partitions[partition].name, reading.broker, offset - 1);
    return [{ kind: "commit", at, from: reading.consumer, to }];
  });
}

/** A frame does not say whether it grants a vote, so only the votes that have elected a controller are drawn. */
function voteMoves(run: Run, frames: readonly Frame[]): Move[] {
  const responses = frames.filter(({ name }) => name === "Vote answer");

  return run.film.facts.flatMap(({ kind, at, who, cluster = "", votes = [] }) =>
    (kind === "elected" ? votes : []).flatMap((id): Move[] => {
      const voter = nodeOf(run, { cluster }, id)?.name;
      const vote = responses.findLast(({ from, to, sent }) => from === voter && to === who && sent <= at);
      return vote === undefined ? [] : [{ kind: "vote", at, from: vote.from, to: vote.to }];
    }),
  );
}

function heartbeatMoves(frames: readonly Frame[]): Move[] {
  return frames
    .filter(({ name }) => name === "BrokerHeartbeat")
    .map(({ from, sent, taken }) => ({
      kind: "heartbeat",
      at: taken ?? sent,
      from: `link ${from}`,
      to: "controller",
      isDropped: taken === null,
    }));
}
