/** Reads a film, the recording of a run that `highwater run --film FILE` writes. */

import type { Frames } from "../run/frames.ts";
import { ABSENT, incarnationAt } from "../run/lifetime.ts";
import type { Log, LogChange } from "../run/logs.ts";
import { type Messages, NEVER } from "../run/messages.ts";
import { type Quorum, quorumOf } from "../run/quorum.ts";
import type {
  Client,
  Fact,
  Group,
  Leadership,
  Ownership,
  Partition,
  Process,
  ProcessStatus,
  Run,
  Violation,
} from "../run/run.ts";
import { type Change, type Micros, type Span, spansOf } from "../run/spans.ts";
import { decodeColumn, rows } from "./columns.ts";
import { readFindings } from "./findings.ts";
import type { Film, FilmFact, FilmViolation } from "./format.ts";
import { readExecutedSteps } from "./step-times.ts";

/** The supported version of the film format. */
export const VERSION = 1;

/** Parses a film. Throws an error with a remedy if the film is damaged or has another version. */
export function readFilmText(text: string): Run {
  let film: unknown;
  try {
    film = JSON.parse(text);
  } catch (error) {
    throw new Error(
      `This film is damaged: ${error instanceof Error ? error.message : error}. Write it again with highwater run --film FILE.`,
    );
  }
  if (typeof film !== "object" || film === null || !("film" in film)) {
    throw new Error("This file is not a film of a run. highwater run LAB --film FILE writes one.");
  }
  if (film.film !== VERSION) {
    throw new Error(
      `This page reads films of version ${VERSION}, and this one has version ${film.film}. Write it again with the highwater that made this page.`,
    );
  }
  if (!("complete" in film))
    throw new Error("This film ends too early. Write it again with highwater run --film FILE.");
  return readFilm(film as unknown as Film);
}

export function readFilm(film: Film): Run {
  const { end, scenario } = film;
  const partitions = partitionFacts(film).map((facts, index) => readPartition(film, index, facts));
  const why = failureReason(film);
  const violations = film.violations.map((found, index) => readViolation(found, violationTime(film, index, found)));
  return {
    film,
    lab: {
      name: scenario.name,
      title: scenario.title,
      about: scenario.about ?? "",
      variant: scenario.variant ?? null,
      seed: /(?:--seed |\.seed\()(\d+)/.exec(film.reproduce)?.[1] ?? String(scenario.seed),
      settings: scenario.set ?? [],
      ...(scenario.changed_text === undefined ? {} : { changedText: scenario.changed_text }),
      text: scenario.text,
    },
    steps: readExecutedSteps(film),
    digest: film.digest,
    verdict: film.verdict,
    why,
    reproduce: film.reproduce,
    end,
    nodes: film.nodes.map(({ name, id, cluster = "" }) => ({ ...readProcess(film, name, id), cluster })),
    clients: film.clients.flatMap((client) =>
      client.processes.map(
        (name): Client => ({
          ...readProcess(film, name, null),
          kind: client.kind,
          group: client.group ?? null,
          topics: client.topics,
        }),
      ),
    ),
    quorums: readQuorums(film),
    partitions,
    groups: readGroups(film, end),
    facts: film.facts.map(readFact),
    logs: readLogs(film, partitions),
    messages: readMessages(film),
    frames: readFrames(film),
    reads: rows(film.reads).map((read) => ({
      at: read.at,
      client: film.processes[read.process],
      partition: read.partition,
      first: read.first,
      next: read.last + 1,
    })),
    markers: readMarkers(film, partitions),
    violations,
    findings: readFindings(film, { why, violations }),
  };
}

function readQuorums(film: Film): Quorum[] {
  const controllers = film.nodes.filter(({ roles }) => roles.includes("controller"));
  return [...new Set(controllers.map(({ cluster }) => cluster))].map((cluster) =>
    quorumOf(
      cluster ?? "",
      controllers.filter((node) => node.cluster === cluster).map(({ name, id }) => readProcess(film, name, id)),
      film.facts.filter((fact) => fact.cluster === cluster),
      film.end,
    ),
  );
}

/** Returns the reason for a failed run, falling back to the first failed step. */
function failureReason({ why, steps = [] }: Film): string | null {
  const failed = steps.find(({ held }) => held === false);
  return why ?? (failed === undefined ? null : `step ${failed.index} (${failed.verb}): ${failed.detail}`);
}

function readFact(fact: FilmFact, index: number): Fact {
  return {
    index,
    at: Math.max(0, fact.at),
    kind: fact.kind,
    who: fact.who ?? "",
    text: fact.text ?? "",
    tone: fact.tone ?? "plain",
    partition: fact.partition ?? null,
    group: fact.group ?? null,
    cause: fact.cause ?? null,
    raw: fact,
  };
}

/** Returns the time of a violation, with microsecond precision if the film has an event for it. */
function violationTime(film: Film, index: number, found: FilmViolation): Micros {
  const fact = film.facts.find(({ kind, violation }) => kind === "violation" && violation === index);
  return Math.min(film.end, fact?.at ?? Math.round(found.at_seconds * 1e6));
}

function readViolation(found: FilmViolation, at: Micros): Violation {
  return {
    name: found.name,
    at,
    subject: found.subject,
    cluster: found.cluster ?? "",
    promised: found.promised,
    reason: found.reason ?? "",
    explanation: found.explanation,
    count: found.count,
  };
}

/** Returns the changes of each partition, and the deletions of its topic. */
function partitionFacts({ partitions, facts }: Film): FilmFact[][] {
  const changes = partitions.map((): FilmFact[] => []);
  for (const fact of facts) {
    if (fact.kind === "partition") changes[fact.partition ?? -1]?.push(fact);
    if (fact.kind !== "topic" || fact.exists !== false) continue;
    for (const [index, { topic }] of partitions.entries()) if (topic === fact.topic) changes[index].push(fact);
  }
  return changes;
}

function readPartition(film: Film, index: number, facts: readonly FilmFact[]): Partition {
  const { topic, partition, replicas, cluster = "" } = film.partitions[index];
  const stateAfter = ({ kind, leader = -1, epoch = 0, isr = [], elr = [], ...fact }: FilmFact): Leadership =>
    kind === "topic"
      ? ABSENT
      : { leader: leader < 0 ? null : leader, epoch, replicas: fact.replicas ?? replicas, isr, elr };
  const changes: Change<Leadership>[] = facts.map((fact) => ({ at: fact.at, value: stateAfter(fact) }));
  if (changes.length === 0) {
    changes.push({ at: 0, value: { leader: replicas[0] ?? null, epoch: 0, replicas, isr: replicas, elr: [] } });
  } else if (changes[0].at > 0) {
    changes.unshift({ at: 0, value: ABSENT });
  }
  const deletions = facts.flatMap(({ kind, at }) => (kind === "topic" ? at : []));
  const history = spansOf(changes, film.end, (a, b) => JSON.stringify(a) === JSON.stringify(b));
  const brokers = [...new Set(history.flatMap(({ value }) => value.replicas))];
  return { index, topic, number: partition, name: `${topic}-${partition}`, cluster, brokers, history, deletions };
}

/**
 * Process status after each lifecycle event. A starting broker is not listening yet, so it does not count as running.
 */
const STATUS_AFTER_EVENT: Readonly<Record<string, ProcessStatus>> = {
  running: "runs",
  resumed: "runs",
  killed: "dead",
  power_lost: "dead",
  halted: "dead",
  open_failed: "dead",
  paused: "paused",
  exited: "stopped",
};

function readProcess(film: Film, name: string, id: number | null): Process {
  const changes: Change<ProcessStatus>[] = [{ at: 0, value: "stopped" }];
  for (const fact of film.facts) {
    const value = fact.kind === "process" && fact.who === name ? STATUS_AFTER_EVENT[fact.event ?? ""] : undefined;
    if (value !== undefined) changes.push({ at: Math.max(0, fact.at), value });
  }
  const exits = changes.slice(1).flatMap(({ at, value }) => (value === "dead" || value === "stopped" ? at : []));
  return { name, id, status: spansOf(changes, film.end, (a, b) => a === b), exits };
}

function readGroups(film: Film, end: Micros): Group[] {
  const names = [...new Set(film.facts.flatMap(({ kind, group }) => (kind === "group" && group ? [group] : [])))];
  return names.map((name) => {
    const changes: Change<Ownership>[] = [{ at: 0, value: { state: "Empty", generation: 0, owners: new Map() } }];
    for (const fact of film.facts) {
      if (fact.group !== name || (fact.kind !== "group" && fact.kind !== "assigned")) continue;
      const last = changes[changes.length - 1].value;
      const owners = fact.members?.flatMap(({ client, partitions }) =>
        partitions.map((partition) => [partition, client] as const),
      );
      const value = {
        state: fact.state ?? last.state,
        generation: fact.generation ?? last.generation,
        owners: fact.state === "Empty" ? new Map() : owners === undefined ? last.owners : new Map(owners),
      };
      changes.push({ at: Math.max(0, fact.at), value });
    }
    return createGroup(
      name,
      spansOf(changes, end, () => false),
    );
  });
}

function createGroup(name: string, history: Span<Ownership>[]): Group {
  const all = history.flatMap(({ value }) => [...value.owners]);
  return {
    name,
    history,
    partitions: [...new Set(all.map(([partition]) => partition))].sort((a, b) => a - b),
    members: [...new Set(all.map(([, member]) => member))].sort(),
  };
}

function readLogs(film: Film, partitions: readonly Partition[]): Log[] {
  const ids = new Map(film.nodes.map(({ name, id }) => [film.processes.indexOf(name), id]));
  const logs = new Map<number, { broker: number; partition: number; changes: LogChange[] }>();
  const put = (process: number, partition: number, change: LogChange) => {
    const key = process * film.partitions.length + partition;
    const log = logs.get(key) ?? { broker: ids.get(process) ?? -1, partition, changes: [] };
    logs.set(key, log);
    log.changes.push(change);
  };
  for (const { at, process, partition, offset } of rows(film.ends))
    put(process, partition, { at, first: offset, next: offset, epoch: -1 });
  for (const { at, process, partition, first, last, epoch } of rows(film.appends))
    put(process, partition, { at, first, next: last + 1, epoch });
  return [...logs.values()].map((log) => {
    const deletions = partitions[log.partition]?.deletions ?? [];
    const emptied = deletions.map((at): LogChange => ({ at, first: 0, next: 0, epoch: -1, deleted: true }));
    return { ...log, changes: sortChanges([...log.changes, ...emptied]) };
  });
}

/** Sorts changes by time and drops log-end records that truncate nothing, such as those of a reopened log. */
function sortChanges(changes: LogChange[]): LogChange[] {
  let end = 0;
  return changes
    .sort((a, b) => a.at - b.at)
    .filter((change) => {
      const changed = change.epoch >= 0 || change.next < end || change.deleted;
      if (changed) end = change.next;
      return changed;
    });
}

function readMarkers(film: Film, partitions: readonly Partition[]): Run["markers"] {
  const seen = new Set<string>();
  return rows(film.markers).flatMap(({ at, partition, offset, commit }) => {
    // Followers replicate each marker; the first occurrence is the leader's.
    const key = `${partition} ${incarnationAt(partitions[partition], at)} ${offset}`;
    if (seen.has(key)) return [];
    seen.add(key);
    return [{ at, partition, offset, commit: commit === 1 }];
  });
}

function readFrames({ frames, processes, apis }: Film): Frames {
  const decodeInts = (differences: readonly number[]) => new Int32Array(decodeColumn(differences));
  const sent = decodeColumn(frames.sent);
  return {
    sent,
    taken: decodeColumn(frames.taken).map((after, index) => (after < 0 ? NEVER : sent[index] + after)),
    from: decodeInts(frames.from),
    to: decodeInts(frames.to),
    api: decodeInts(frames.api),
    answer: decodeInts(frames.answer),
    bytes: decodeInts(frames.bytes),
    processes,
    apis,
  };
}

function readMessages(film: Film): Messages {
  const columns = { ...film.messages };
  const made = decodeColumn(columns.made);
  const order = Array.from(made.keys()).sort((a, b) => made[a] - made[b]);
  const inOrder = (numbers: Float64Array) => numbers.map((_, index) => numbers[order[index]]);
  const sorted = (differences: readonly number[]) => inOrder(decodeColumn(differences));
  const lossTimes = decodeColumn(film.loss_times ?? []).values();
  const lossTimeOf = (fate: number) => (film.fates[fate] === "lost" ? (lossTimes.next().value ?? film.end) : NEVER);
  const [producer, fate, answered] = [sorted(columns.process), sorted(columns.fate), sorted(columns.answered)];
  const fates = Array.from(fate, (fate) => film.fates[fate]);
  const failed = (index: number) => ["failed", "indefinite", "open"].includes(fates[index]);
  const transactional = new Set(
    film.clients.flatMap(({ kind, processes }) => (kind === "transactional" ? processes : [])),
  );
  return {
    producers: film.processes,
    producer: Int32Array.from(producer),
    number: Int32Array.from(sorted(columns.number)),
    partition: Int32Array.from(sorted(columns.partition)),
    offset: Int32Array.from(sorted(columns.offset)),
    key: columns.key === undefined ? null : Int32Array.from(sorted(columns.key)),
    sent: sorted(columns.made),
    answered,
    acked: answered.map((at, index) => (failed(index) ? NEVER : at)),
    fate: fates,
    transactional: Array.from(producer, (index) => transactional.has(film.processes[index])),
    lostAt: inOrder(decodeColumn(columns.fate).map(lossTimeOf)),
  };
}
