/** The subjects of pictures, and what the film's story says about their times. */

import { decodeColumn } from "../film/columns.ts";
import type { Lane, Owner, StorySubject } from "../film/story.ts";
import { memoize } from "./memoize.ts";
import { type Curve, pendingCurve } from "./messages.ts";
import { hasFailed, PASSIVE_VERBS, type Run } from "./run.ts";
import { type Micros, type Span, upperBound } from "./spans.ts";

export type { Owner };

export type Subject =
  /** A partition's ISR over time. */
  | { readonly kind: "isr"; readonly partition: number }
  /** A partition's logs at the playhead. */
  | { readonly kind: "logs"; readonly partition: number }
  /** A partition's transactional records at the playhead. */
  | { readonly kind: "transactions"; readonly partition: number }
  /** A program's steps for the message of a finding. */
  | { readonly kind: "program"; readonly name: string; readonly partition: number }
  /** The controller quorum over time. */
  | { readonly kind: "quorum"; readonly cluster?: string }
  /** A consumer group's assignment over time. */
  | { readonly kind: "group"; readonly group: string };

/** Returns the subjects that the film has sentences for. An old film has none, and shows its replicas and quorums. */
export function subjectsOf(run: Run): Subject[] {
  return memoize(run, "subjects", () => {
    const all: Subject[] = [
      ...(["isr", "logs", "transactions"] as const).flatMap((kind) =>
        run.partitions.map(({ index }) => ({ kind, partition: index })),
      ),
      ...run.quorums.map(({ cluster }): Subject => (cluster === "" ? { kind: "quorum" } : { kind: "quorum", cluster })),
      ...run.groups.map(({ name }) => ({ kind: "group", group: name }) as const),
      ...lanesOf(run).map(laneSubject),
    ];
    if (run.film.story === undefined) return all.filter(({ kind }) => kind !== "transactions" && kind !== "group");
    return all.filter((subject) => storyOf(run, subject) !== undefined);
  });
}

function lanesOf(run: Run): Lane[] {
  return run.film.story?.subjects.flatMap(({ lane }) => lane ?? []) ?? [];
}

export function laneSubject({ name, partition }: Lane): Subject {
  return { kind: "program", name, partition };
}

/** Returns the lanes that follow a message. */
export function lanesOfMessage(run: Run, index: number): Lane[] {
  const { partition, offset } = run.messages;
  return lanesOf(run).filter(({ input }) => input?.[0] === partition[index] && input[1] === offset[index]);
}

export function storyOf(run: Run, subject: Subject): StorySubject | undefined {
  const byKey = memoize(run, "stories", () => new Map(run.film.story?.subjects.map((story) => [story.key, story])));
  return byKey.get(subjectKey(run, subject));
}

/** Returns the subject's key in links, such as `isr:purchases-0`. */
export function subjectKey(run: Run, subject: Subject): string {
  return `${subject.kind}:${subjectName(run, subject)}`;
}

export function subjectName(run: Run, subject: Subject): string {
  if (subject.kind === "program") return subject.name;
  if (subject.kind === "quorum")
    return subject.cluster === undefined ? "controllers" : `${subject.cluster}/controllers`;
  return subject.kind === "group" ? subject.group : run.partitions[subject.partition].name;
}

/** Returns the subject that shows the point of a run. */
export function bestSubject(run: Run): Subject | null {
  const { story } = run.film;
  const key = story?.subjects[story.opening ?? -1]?.key;
  const subjects = subjectsOf(run);
  return subjects.find((subject) => subjectKey(run, subject) === key) ?? subjects[0] ?? null;
}

/** After an election, followers and clients need several hundred milliseconds to find the new leader. */
export const SETTLING_TIME = 1_000_000;

/**
 * Returns the time at which a subject's picture opens.
 *
 * At the instant of a turning point, only the controller knows of it. The new leader still has a follower's high
 * watermark, and the lab's note is about the time before. So the picture opens a little later, but at most halfway to
 * the next stop, action, rebalance or statement, which would be another state. A failure and a program's step keep
 * their instant.
 */
export function initialTime(run: Run, subject: Subject): Micros {
  const story = storyOf(run, subject);
  if (story === undefined) return run.end;
  const { opening, stops } = story;
  if (hasFailed(run) || run.film.focus !== undefined || subject.kind === "program") return opening;

  const actions = run.steps.filter(({ verb }) => !PASSIVE_VERBS.includes(verb)).map(({ from }) => from);
  const rebalances = run.groups.flatMap(({ history }) => history.map(({ from }) => from));
  const changes = [...stops, ...actions, ...rebalances, statementEnd(story, opening)];
  const next = changes.reduce((first, at) => (at > opening && at < first ? at : first), run.end);
  return opening + Math.min(SETTLING_TIME, Math.floor((next - opening) / 2));
}

/** Returns when the large line of the headline next makes another statement, or infinity. Its numbers may change. */
function statementEnd({ headlines }: StorySubject, at: Micros): Micros {
  const statements = headlines.map(({ summary, warning }) => [...summary, ...warning].join());
  const current = upperBound(headlines, at, ({ from }) => from) - 1;
  const next = headlines.find((_, index) => index > current && statements[index] !== statements[current]);
  return next?.from ?? Number.POSITIVE_INFINITY;
}

/** Returns the times at which a subject's picture changes shape. */
export function breakpointsOf(run: Run, subject: Subject): Micros[] {
  return [...(storyOf(run, subject)?.turns ?? [0])];
}

/** Returns the stops of the arrow keys: the start, each key moment, and the end. The opening replaces its turning point. */
export function keyMoments(run: Run, subject: Subject): Micros[] {
  const story = storyOf(run, subject);
  if (story === undefined) return allMoments(run);

  const settled = initialTime(run, subject);
  const others = story.stops.filter((at) => at === 0 || at < story.opening || at > settled);
  return [...new Set([...others, settled])].sort((a, b) => a - b);
}

/** Returns the times of all timeline events. */
export function allMoments(run: Run): Micros[] {
  const moments = new Set([0, ...run.facts.flatMap(({ at, text }) => (text === "" ? [] : [at])), run.end]);
  return [...moments].sort((a, b) => a - b);
}

/** True if the subject is in an abnormal state. Such intervals are drawn wider. */
export function isAbnormal(run: Run, subject: Subject, at: Micros): boolean {
  return upperBound(storyOf(run, subject)?.abnormal ?? [], at, (change) => change) % 2 === 1;
}

/** Returns a curve of the story. It has its values for the times at which the story refers to it. */
export function storedCurve(run: Run, index: number): Curve {
  return memoize(run, `curve ${index}`, () => {
    const { at = [], value = [] } = run.film.story?.curves[index] ?? {};
    const count = Int32Array.from(decodeColumn(value));
    return { at: decodeColumn(at), count, max: count.reduce((max, next) => Math.max(max, next), 0) };
  });
}

/** Counts a client's messages that await a response. */
export function pendingOf(run: Run, client: string): Curve {
  return memoize(run, `waits ${client}`, () => pendingCurve(run.messages, client, exitsOf(run, client)));
}

export function exitsOf(run: Run, client: string): readonly Micros[] {
  return run.clients.find(({ name }) => name === client)?.exits ?? [];
}

/** Counts the acknowledged messages that a group has yet to process. */
export function lagOf(run: Run, group: string): Curve {
  return storedCurve(run, storyOf(run, { kind: "group", group })?.lag?.curve ?? 0);
}

const NO_OWNER = { from: 0, owner: null, reads: false, idle: false, rebalancing: false };

/** Returns a partition's owner over time. */
export function ownerSpans(run: Run, group: string, partition: number): Span<Owner>[] {
  return memoize(run, `owners ${partition} ${group}`, () => {
    const rows = storyOf(run, { kind: "group", group })?.owners;
    const spans = rows?.find((row) => row.partition === partition)?.spans ?? [NO_OWNER];
    return spans.map(({ from, ...value }, index) => ({ from, to: spans[index + 1]?.from ?? run.end, value }));
  });
}
