/**
 * Stretches a part of a run for the eye. The order is that of the run, and the speed is not: a message that took half a
 * millisecond flies for half a second, and a wait of nine seconds is a short countdown.
 */

import { sentMessages } from "../cluster/film/letters.ts";
import { readingsOf } from "../cluster/film/readings.ts";
import { hasLetters, pictureKey } from "../cluster/picture.ts";
import { decodeColumn } from "../film/columns.ts";
import { memoize } from "../run/memoize.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { type Move, type MoveKind, movesOf, TOGETHER } from "./moves.ts";

/** Times on the screen, in milliseconds. */
const FLIGHT_MS = 650;
const HEARTBEAT_MS = 500;
/** The pause after a change that nothing has flown to, such as a death. */
const CHANGE_MS = 500;
const WAIT_MS_PER_SECOND = 300;
const MAX_WAIT_MS = 3000;

/** `speed` is the least. A script that would take longer than `maxMs` is played faster, so that nobody waits long. */
const PACES = {
  calm: { speed: 1, maxMs: 10_000 },
  quick: { speed: 1.6, maxMs: 3000 },
};

/** If a stop shows only one request and its response, the student needs time to read them. */
const ONE_HOP_SPEED = 0.5;

/** A lesson is calm. The answer to a click is quick. */
export type Pace = keyof typeof PACES;

const SECOND: Micros = 1_000_000;
/** A shorter time without a change is skipped. */
const MIN_WAIT: Micros = 1_500_000;
/** A run without letters changes with every message, so it is looked at only this many times. */
const SAMPLES = 40;

/** The request that each kind of response answers. */
const REQUESTS: Partial<Record<MoveKind, MoveKind>> = {
  copy: "fetch",
  truncate: "fetch",
  read: "fetch",
  vote: "candidacy",
};

/** A stretch of the screen's time. It shows the picture of `from`, and leads to that of `to`. */
export interface Beat {
  readonly ms: number;
  readonly from: Micros;
  readonly to: Micros;
  readonly isWait: boolean;
  readonly moves: readonly Move[];
}

/** The state of the animation at one instant of a script. */
export interface Instant {
  /** The time of the picture. */
  readonly at: Micros;
  /** `progress` goes from 0 to 1. */
  readonly flights: readonly { readonly move: Move; readonly progress: number }[];
  /** The time that is left of a wait. */
  readonly countdown: Micros | null;
}

/** Returns the beats that lead from the picture at `from` to the one at `to`. */
export function scriptOf(run: Run, from: Micros, to: Micros, pace: Pace = "calm"): Beat[] {
  const isInside = ({ at }: { at: Micros }) => from < at && at <= to;
  const moves = hasLetters(run) ? movesOf(run).filter(isInside) : [];
  const heartbeats = moves.filter(({ kind }) => kind === "heartbeat");
  const happenings = happeningsOf(moves, changeTimes(run, from, to));

  const beats: Beat[] = [];
  let now = from;
  const waitUntil = (until: Micros) => {
    if (until - now < MIN_WAIT) return;
    const ms = Math.min(MAX_WAIT_MS, ((until - now) / SECOND) * WAIT_MS_PER_SECOND);
    beats.push({
      ms,
      from: now,
      to: until,
      isWait: true,
      moves: heartbeats.filter(({ at }) => now < at && at <= until),
    });
    now = until;
  };

  for (const { first, last, moves } of happenings) {
    waitUntil(first - 1);

    const requests = requestsFor(
      moves,
      beats.flatMap((beat) => beat.moves),
    );
    if (requests.length > 0) beats.push({ ms: FLIGHT_MS, from: now, to: now, isWait: false, moves: requests });
    if (moves.length > 0) beats.push({ ms: FLIGHT_MS, from: now, to: last, isWait: false, moves });
    else beats.push({ ms: CHANGE_MS, from: last, to: last, isWait: false, moves });
    now = last;
  }
  waitUntil(to);

  const isOneHop = pace === "calm" && beats.length <= 2 && beats.every((beat) => !beat.isWait && beat.moves.length > 0);
  const speed = Math.max(isOneHop ? ONE_HOP_SPEED : PACES[pace].speed, durationOf(beats) / PACES[pace].maxMs);
  return beats.map((beat) => ({ ...beat, ms: beat.ms / speed }));
}

/**
 * Returns the requests that some responses answer. A fetch may have waited at the leader for half a second, but it is
 * drawn just before its response, so that the eye connects the two. One fetch asks for all records of a partition, and
 * a fetch that has just confirmed a record also asks for the next.
 */
function requestsFor(responses: readonly Move[], flown: readonly Move[]): Move[] {
  const requests: Move[] = [];
  for (const { kind: response, at, from, to, partition, fetcher } of responses) {
    const kind = REQUESTS[response];
    if (kind === undefined) continue;

    const isSameFetcher = (move: Move) => kind === "fetch" && move.fetcher === fetcher && move.partition === partition;
    const last = flown.findLast(isSameFetcher);
    const hasAsked = requests.some(isSameFetcher) || (last?.kind === "confirm" && at - last.at <= TOGETHER);
    if (!hasAsked) requests.push({ kind, at, from: to, to: from, partition, fetcher });
  }
  return requests;
}

interface Happening {
  first: Micros;
  last: Micros;
  moves: Move[];
}

/** Groups the moves that fly together. A change at which no move arrives is a happening of its own. */
function happeningsOf(moves: readonly Move[], changes: readonly { at: Micros }[]): Happening[] {
  const flying = moves.filter(({ kind }) => kind !== "heartbeat");
  const alone = changes.filter(({ at }) => !flying.some((move) => move.at === at));
  const all = [
    ...flying.map((move) => ({ at: move.at, moves: [move] })),
    ...alone.map(({ at }) => ({ at, moves: [] })),
  ];

  const happenings: Happening[] = [];
  for (const { at, moves } of all.sort((a, b) => a.at - b.at)) {
    const previous = happenings.at(-1);
    if (previous !== undefined && canJoin(previous, moves.at(0)) && at - previous.last <= TOGETHER) {
      previous.last = at;
      previous.moves.push(...moves);
    } else happenings.push({ first: at, last: at, moves: [...moves] });
  }
  return happenings;
}

/** Moves of one kind do not depend on each other, and neither do those of different partitions. */
function canJoin({ moves }: Happening, move: Move | undefined): boolean {
  if (move === undefined || moves.length === 0) return move === undefined && moves.length === 0;
  const isElsewhere = ({ partition }: Move) =>
    partition !== undefined && move.partition !== undefined && partition !== move.partition;
  return moves.every((other) => other.kind === move.kind || isElsewhere(other));
}

/** Returns the times after `from`, and up to `to`, at which the picture changes. */
export function changeTimes(run: Run, from: Micros = 0, to: Micros = run.end): readonly { at: Micros }[] {
  return memoize(run, `picture changes ${from} ${to}`, () => {
    let shown = pictureKey(run, from);
    return eventTimes(run, from, to).flatMap((at) => {
      const before = shown;
      shown = pictureKey(run, at);
      return shown === before ? [] : [{ at }];
    });
  });
}

/** Returns the sorted times after `from`, and up to `to`, at which something may have changed. */
export function eventTimes(run: Run, from: Micros, to: Micros): Micros[] {
  const { film } = run;
  const times = [
    ...[...film.facts, ...(film.offsets_partitions ?? [])].map(({ at }) => at),
    ...[...(film.links ?? []), ...(film.holds ?? [])].flatMap(({ since, until }) => [since, until ?? 0]),
    ...(hasLetters(run)
      ? letterTimes(run)
      : Array.from({ length: SAMPLES }, (_, index) => Math.round(from + ((to - from) * (index + 1)) / SAMPLES))),
  ];
  return [...new Set(times)].filter((at) => from < at && at <= to).sort((a, b) => a - b);
}

function letterTimes(run: Run): Micros[] {
  const { appends, ends, watermarks, commits, positions, flushed, errors } = run.film;
  const tables = [appends, ends, watermarks, commits, positions, flushed, errors];
  return [
    ...tables.flatMap((table) => [...decodeColumn(table?.at ?? [])]),
    ...sentMessages(run).flatMap(({ sent, answered, lostAt }) => [sent, answered, lostAt]),
    ...readingsOf(run).flatMap(({ received, processed }) => [received, processed]),
  ];
}

export function durationOf(beats: readonly Beat[]): number {
  return beats.reduce((sum, { ms }) => sum + ms, 0);
}

/** Returns the screen after `ms` of a script, or null if the script is over by then. */
export function instantOf(beats: readonly Beat[], ms: number): Instant | null {
  let rest = ms;
  for (const beat of beats) {
    if (rest < beat.ms) return beat.isWait ? duringWait(beat, rest) : duringFlight(beat, rest);
    rest -= beat.ms;
  }
  return null;
}

function duringFlight({ from, moves, ms }: Beat, elapsed: number): Instant {
  return { at: from, flights: moves.map((move) => ({ move, progress: elapsed / ms })), countdown: null };
}

function duringWait({ from, to, moves, ms }: Beat, elapsed: number): Instant {
  const flights = moves
    .map((move) => ({ move, progress: (elapsed - (ms * (move.at - from)) / (to - from)) / HEARTBEAT_MS }))
    .filter(({ progress }) => progress >= 0 && progress < 1);

  // The timers in the picture run down, and show whole seconds.
  const countdown = (to - from) * (1 - elapsed / ms);
  return { at: Math.max(from, to + 1 - Math.ceil(countdown / SECOND) * SECOND), flights, countdown };
}
