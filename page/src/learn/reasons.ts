/** Puts the causes that the simulator has found for each wait into a beginner's words. The page finds no cause itself. */

import { sentMessages } from "../cluster/film/letters.ts";
import { timersAt } from "../cluster/film/mechanism.ts";
import { clusterStateAt } from "../cluster/from-film.ts";
import { hasLetters } from "../cluster/picture.ts";
import type { FilmCause, FilmWait } from "../film/mechanism.ts";
import ENGLISH from "../labels.json";
import { type LabelKey, type LabelValues, label } from "../labels.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { type Statement, sentencesOf, wordingOf } from "./sentences.ts";

const OFFSETS_TOPIC = "__consumer_offsets";
const CONSUMER_AWAY = ["member_session", "down", "paused", "not_started"];

/** The labels for each kind of cause. The first one counts for whose placeholders the cause has values. */
type Wordings = Readonly<Record<string, readonly LabelKey[]>>;

/** What something waits for. */
const WAITS: Wordings = {
  leader_session: ["why.leader_session", "why.new_leader"],
  leader_not_replaced: ["why.leader_not_replaced"],
  no_leader: ["why.no_leader", "why.no_complete_replica"],
  only_replica: ["why.only_replica"],
  stale_leader: ["why.stale_metadata"],
  stale_metadata: ["why.stale_metadata"],
  below_min_isr: ["why.below_min_isr"],
  follower_session: ["why.follower_timer", "why.follower"],
  follower_lag: ["why.follower_timer", "why.follower"],
  slow_replication: ["why.slow_link"],
  slow_link: ["why.slow_link"],
  isr_change: ["why.isr_change"],
  no_response: ["why.response_timer", "why.response"],
  no_connection: ["why.no_connection"],
  no_broker: ["why.no_broker"],
  no_bootstrap: ["why.no_broker"],
  no_metadata: ["why.stale_client"],
  stale_client: ["why.stale_client"],
  no_producer_id: ["why.no_producer_id"],
  backoff: ["why.retry"],
  retrying: ["why.retry"],
  intercepted: ["why.intercepted"],
  no_coordinator: ["why.no_coordinator"],
  coordinator_unknown: ["why.no_coordinator"],
  no_offsets: ["why.no_coordinator"],
  member_session: ["why.member_timer", "why.member"],
  rebalance: ["why.rebalance"],
  rebalance_heartbeat: ["why.rebalance"],
  initial_rebalance_delay: ["why.rebalance"],
  member_busy: ["why.rebalance"],
  processing: ["why.processing"],
  open_transaction: ["why.open_transaction"],
  paused: ["why.process"],
  down: ["why.process"],
  not_started: ["why.process"],
};

/** The faults behind a wait. */
const ROOTS: Wordings = {
  no_quorum: ["why.root_no_quorum"],
  quorum_election: ["why.root_election"],
  stale_leader: ["why.root_stale_leader", "why.root_stale_broker"],
  old_session: ["why.root_old_session"],
  half_open: ["why.root_half_open"],
  cut: ["why.root_cut"],
  intercepted: ["why.root_held"],
  slow_link: ["why.root_slow"],
  starting: ["why.root_starting"],
  paused: ["why.root_paused"],
  down: ["why.root_down"],
};

export interface Reasons {
  /** Who waits, in a few words for the headline. Undefined if nothing does. */
  readonly summary: string | undefined;
  /** What each message waits for. */
  readonly reasons: readonly string[];
  /** What partitions and consumers wait for, the faults behind it all, and the timers that run. The most important first. */
  readonly details: readonly string[];
}

export function reasonsAt(run: Run, at: Micros): Reasons {
  const waits = (run.film.waits ?? []).filter((wait) => wait.at === at);
  const ofKind = (kind: FilmWait["kind"]) => waits.filter((wait) => wait.kind === kind);
  const explainAll = (some: readonly FilmWait[]) => some.flatMap((wait) => explain(run, wait));

  // A partition's wait goes without saying if a message has the same reason. Consumers join the messages' sentences.
  const messages = explainAll(ofKind("message")).sort((a, b) => a.name.localeCompare(b.name));
  const said = new Set(messages.map(wordingOf));
  const partitions = ofKind("partition").filter((wait) => !said.has(reasonText(wait)));
  const quorum = ofKind("quorum").flatMap(({ causes }) => rootOf(causes, at));
  const statements = [...messages, ...quorum, ...explainAll(partitions), ...explainAll(ofKind("consumer"))];

  // The picture shows that a process is down, so the words add it only if they have not named the process yet.
  const named = waits.flatMap(({ causes }) => [causes.at(0)?.actor, ...(causes.at(0)?.nodes ?? [])]);
  const roots = waits
    .flatMap(({ causes }) => rootOf(causes.slice(1), at))
    .filter(({ key, name }) => key !== "why.root_down" || !named.includes(name));
  const timed = statements.flatMap(({ values }) => (values?.seconds === undefined ? [] : [values.process]));
  const timers = timerStatements(run, at).filter(({ name }) => !timed.includes(name));

  const sentences = sentencesOf([...statements, ...roots, ...timers]);
  return {
    summary: summaryOf(run, at, waits),
    reasons: sentences.slice(0, said.size),
    details: sentences.slice(said.size),
  };
}

function rootOf(causes: readonly FilmCause[], at: Micros): Statement[] {
  const root = wordsFor(ROOTS, causes, at);
  if (root === undefined) return [];
  return [
    root.key === "why.root_no_quorum" && root.values?.needs === 1 ? { ...root, key: "why.root_no_controller" } : root,
  ];
}

/** Says what the next timer of each process will do, which matters also while nothing waits. */
function timerStatements(run: Run, at: Micros): Statement[] {
  const timers = timersAt(run.film, at);
  return timers.flatMap(({ kind, process: name, deadline }, index): Statement[] => {
    const isNext = deadline > at && timers.findIndex(({ process }) => process === name) === index;
    if (!isNext || (kind !== "broker_session" && kind !== "replica_lag" && kind !== "group_session")) return [];
    return [{ key: `why.timer_${kind}`, name, values: { seconds: Math.ceil((deadline - at) / 1e6) } }];
  });
}

function reasonText({ causes, at }: FilmWait): string {
  return wordingOf(wordsFor(WAITS, causes, at) ?? { key: "why.unknown" });
}

function explain(run: Run, wait: FilmWait): Statement[] {
  const { kind, causes, at } = wait;
  const words = wordsFor(WAITS, causes, at) ?? { key: "why.unknown" };

  // Too small an ISR stops the high watermark whatever `acks` is, which a student would not expect.
  const key = kind === "partition" && words.key === "why.below_min_isr" ? "why.watermark_below_min_isr" : words.key;
  const statements = namesOf(run, wait).map((name) => ({ ...words, key, name }));

  // A group's coordinator is the leader of a partition, which has a wait of its own.
  const coordinator = causes.findIndex((cause) => cause.kind === "no_coordinator");
  const inner = coordinator < 0 ? undefined : wordsFor(WAITS, causes.slice(coordinator + 1), at);
  return inner === undefined ? statements : [...statements, { ...inner, name: OFFSETS_TOPIC }];
}

/** Returns the words for the first link of a chain that has any. They are about that link's actor. */
function wordsFor(wordings: Wordings, causes: readonly FilmCause[], at: Micros): Statement | undefined {
  for (const cause of causes) {
    const values = valuesOf(cause, at);
    const isFilled = (key: LabelKey) =>
      [...ENGLISH[key].matchAll(/\{(\w+)\}/g)].every(([, name]) => name === "names" || name in values);
    const key = wordings[cause.kind]?.find(isFilled);
    if (key !== undefined) return { key, values, name: cause.actor ?? "" };
  }
  return undefined;
}

function valuesOf({ actor, nodes = [], count, needs, deadline = 0 }: FilmCause, at: Micros): LabelValues {
  return {
    ...(actor !== undefined && { process: actor }),
    ...(nodes.length > 0 && { nodes }),
    ...(count !== undefined && needs !== undefined && { has: count, needs }),
    ...(deadline > at && { seconds: Math.ceil((deadline - at) / 1e6) }),
  };
}

/** Without letters, a producer stands for its messages. */
function namesOf(run: Run, { kind, process = "", numbers = [], partition = -1, causes }: FilmWait): string[] {
  // If a consumer itself is away, then it is its partition that waits for it.
  const isAway = kind === "consumer" && causes.some((it) => it.actor === process && CONSUMER_AWAY.includes(it.kind));
  if (isAway) return partition < 0 ? [] : [run.partitions[partition].name];
  if (kind === "partition") return [run.partitions[partition]?.name ?? OFFSETS_TOPIC];
  if (kind !== "message" || !hasLetters(run)) return [process];
  return sentMessages(run)
    .filter(({ producer }, index) => producer === process && numbers.includes(run.messages.number[index]))
    .map(({ letter }) => letter.label);
}

function summaryOf(run: Run, at: Micros, waits: readonly FilmWait[]): string | undefined {
  const namesFor = (kind: FilmWait["kind"]) => waits.flatMap((wait) => (wait.kind === kind ? namesOf(run, wait) : []));
  const all = clusterStateAt(run, at).partitions;
  const partitions = namesFor("partition");
  if (all.length > 2 && all.every(({ name }) => partitions.includes(name)))
    return label("why.all_partitions", { count: all.length });

  const names = [namesFor("message"), partitions, namesFor("consumer")].find(({ length }) => length > 0) ?? [];
  return sentencesOf(names.sort().map((name) => ({ key: "why.summary", name }))).at(0);
}
