/**
 * Judges the English words of one turn by the rows of the films before and after it. It reads sentences back with the
 * labels, and shares no code with the simulator's news or the page's narration.
 */

import type { Film, FilmFact } from "../src/film/format.ts";
import ENGLISH from "../src/labels.json";
import { decode, Truth } from "./lesson-truth.ts";

type Row = Record<string, number>;
/** The values of a sentence's placeholders. A list has several. */
type Values = Record<string, string[]>;
type State = Pick<Required<FilmFact>, "leader" | "isr" | "replicas"> & { elr?: readonly number[]; cluster?: string };

const LIST = "(?:rack )?[^ ,]+(?:(?:, | and )[^ ,]+)*(?: more)?";
const TEMPLATES = Object.entries(ENGLISH)
  .filter(([key]) => /^(change|why)\./.test(key) && !/\.(more|rack|times)$/.test(key))
  .map(([key, text]) => {
    const source = text.replace(/[.?()]/g, "\\$&").replace(/\{(\w+)\}/g, `(?<$1>${LIST})`);
    return {
      key: key.replace(/\.one$/, ""),
      pattern: new RegExp(`^${source}(?: That happened (?<times>\\d+) times\\.)?$`),
    };
  });

/** Returns each way to read a sentence. Two labels can have the same English text. */
function readingsOf(sentence: string): { key: string; values: Values }[] {
  return TEMPLATES.flatMap(({ key, pattern }) => {
    const match = pattern.exec(sentence);
    const groups = Object.entries(match?.groups ?? {}).filter(([, text]) => text !== undefined);
    const listOf = (text: string) => text.split(/, | and /).filter((name) => !/^\d+ more$/.test(name));
    return match === null ? [] : [{ key, values: Object.fromEntries(groups.map(([name, it]) => [name, listOf(it)])) }];
  });
}

export const sentencesIn = (words: string): string[] => words.split(/(?<=\.) (?!That happened|Let some time)/);

/** What a film says at its end. */
export class Account {
  readonly truth: Truth;
  readonly messages: Row[];
  private readonly records: Row[];

  constructor(readonly film: Film) {
    this.truth = new Truth(film);
    this.messages = decode(film.messages);
    this.records = decode(film.records);
  }

  nameOfRecord({ value, value_number: number }: Row): string {
    return value < 0 ? "∅" : `${this.film.texts?.[value]}${number < 0 ? "" : number}`;
  }

  nameOfMessage({ process, number, partition, offset, made }: Row): string {
    const named = this.film.names?.find((it) => it.process === process && it.number === number);
    if (named !== undefined) return named.name;
    const record = this.records.find((it) => it.partition === partition && it.offset === offset && it.at >= made);
    if (record !== undefined) return this.nameOfRecord(record);
    const producer = this.film.processes[process];
    return producer in (this.film.command_acks ?? {}) ? `#${number + 1}` : `${producer}-${number}`;
  }

  withFate(...fates: string[]): Row[] {
    return this.messages.filter(({ fate }) => fates.includes(this.film.fates[fate]));
  }

  has(name: string, ...fates: string[]): boolean {
    return this.withFate(...fates).some((row) => this.nameOfMessage(row) === name);
  }

  total(producer: string, ...fates: string[]): number {
    return this.withFate(...fates).filter(({ process }) => this.film.processes[process] === producer).length;
  }

  partitionName(index: number): string {
    return `${this.film.partitions[index].topic}-${this.film.partitions[index].partition}`;
  }

  nodeName(id: number, cluster?: string): string | undefined {
    return this.film.nodes.find((node) => node.id === id && node.cluster === cluster)?.name;
  }

  last(matches: (fact: FilmFact) => boolean): FilmFact | undefined {
    return this.film.facts.findLast(matches);
  }

  status(name: string): string {
    return this.truth.statusOf(name, this.film.end);
  }

  /** Returns the states of the partitions that a name can stand for. A client stands for any. */
  statesOf(name: string): State[] {
    const indexes = [...this.film.partitions.keys()];
    const own = indexes.filter(
      (index) =>
        this.partitionName(index) === name ||
        this.withFate("open").some((row) => row.partition === index && this.nameOfMessage(row) === name),
    );
    const states = (own.length > 0 ? own : indexes).flatMap((index) => {
      const state = this.truth.stateOf(index, this.film.end);
      return state === undefined ? [] : [{ ...state, cluster: this.film.partitions[index].cluster }];
    });
    if (own.length > 0) return states;
    const clusters = [...new Set(this.film.nodes.map(({ cluster }) => cluster))];
    const offsets = (this.film.offsets_partitions ?? []).flatMap((it) =>
      clusters.map((cluster) => ({ ...it, cluster })),
    );
    return [...states, ...offsets];
  }

  /** Returns the logs of a broker: the names at each offset, and those that are removed, flushed and committed. */
  logsOf(broker: string) {
    const process = this.film.processes.indexOf(broker);
    const changes = [...decode(this.film.ends), ...decode(this.film.appends)].sort((a, b) => a.at - b.at);

    return [...this.film.partitions.keys()].map((partition) => {
      const isOwn = (row: Row) => row.process === process && row.partition === partition;
      const names: string[] = [];
      const removed: string[] = [];
      for (const row of changes.filter(isOwn)) {
        removed.push(...names.splice(row.first ?? row.offset));
        for (let offset = row.first; offset <= row.last; offset++) {
          const isIt = (it: Row) => it.partition === partition && it.offset === offset && it.epoch === row.epoch;
          names[offset] = this.records.filter(isIt).map((it) => this.nameOfRecord(it))[0];
        }
      }
      const below = (table: Film["flushed"]) => names.slice(0, decode(table).findLast(isOwn)?.offset ?? 0);
      const { starts, flushed, watermarks } = this.film;
      return { names, removed: [...removed, ...below(starts)], onDisk: below(flushed), committed: below(watermarks) };
    });
  }

  /** Returns the consumer of each read of a record with this name. */
  readersOf(name: string): string[] {
    const isRead = (read: Row) => (record: Row) =>
      record.partition === read.partition &&
      read.first <= record.offset &&
      record.offset <= read.last &&
      this.nameOfRecord(record) === name;
    return decode(this.film.reads).flatMap((read) =>
      this.records.filter(isRead(read)).map(() => this.film.processes[read.process]),
    );
  }

  /** Returns a line for each election and each change of an ISR in the whole film. */
  changes(): string[] {
    const states = new Map<number, FilmFact>();
    return this.film.facts.flatMap((fact) => {
      if (fact.kind === "elected") return [`${fact.who} is elected`];
      if (fact.kind !== "partition") return [];
      const { partition = 0, leader = -1, isr = [] } = fact;
      const earlier = states.get(partition);
      states.set(partition, fact);
      if (earlier === undefined) return [];

      const line = (id: number, verb: string) =>
        `${this.nodeName(id, this.film.partitions[partition].cluster)} ${verb} ${this.partitionName(partition)}`;
      return [
        ...(leader >= 0 && leader !== earlier.leader ? [line(leader, "leads")] : []),
        ...(earlier.isr ?? []).filter((id) => !isr.includes(id)).map((id) => line(id, "leaves")),
        ...isr.filter((id) => !earlier.isr?.includes(id)).map((id) => line(id, "joins")),
      ];
    });
  }

  /** Returns the same lines as `changes` for what a sentence reports, and one for each loss. */
  reportedIn(sentence: string): string[] {
    const [{ key, values } = { key: "", values: {} as Values }] = readingsOf(sentence);
    const { names = [], broker = [], times = ["1"] } = values;
    const partitionsOf = (name: string) =>
      values.partitions ??
      [...this.film.partitions.keys()]
        .map((index) => this.partitionName(index))
        .filter((it) =>
          this.statesOf(it)[0]?.replicas.some((id) => this.nodeName(id, this.statesOf(it)[0].cluster) === name),
        );
    const ofIsr = (...verbs: string[]) =>
      names.flatMap((name) => partitionsOf(name).flatMap((it) => verbs.map((verb) => `${name} ${verb} ${it}`)));

    const once = () => {
      if (key === "change.lost") return names.map((name) => `${name} is lost`);
      if (key === "change.lost_total") return names.map((name) => `${name} has lost ${values.total}`);
      if (/^change\.(leader|led)$/.test(key)) return names.map((name) => `${broker} leads ${name}`);
      if (/^change\.(was_)?controller$/.test(key)) return names.map((name) => `${name} is elected`);
      if (/^change\.left_isr/.test(key)) return ofIsr("leaves");
      if (/^change\.joined_isr/.test(key)) return ofIsr("joins");
      return /^change\.was_(in|out_of)_isr/.test(key) ? ofIsr("leaves", "joins") : [];
    };
    return Array.from({ length: Number(times[0]) }, once).flat();
  }
}

/** Returns true if a sentence is true of the turn that has led from `before` to `now`. */
export function isTrue(sentence: string, before: Account, now: Account): boolean {
  const claims = { ...changeClaims(before, now), ...waitClaims(now) };
  return readingsOf(sentence).some(({ key, values }) => {
    // The test compares the sentence about the student's action with the outcome of the input.
    if (/^change\.(you_|nothing_to_undo|command_failed)/.test(key)) return true;
    const claim = claims[key];
    return claim !== undefined && (values.names ?? [""]).every((name) => claim(name, values));
  });
}

type Claims = Record<string, ((name: string, values: Values) => boolean) | undefined>;

function changeClaims(before: Account, now: Account): Claims {
  const { film } = now;
  const isRecent = (kind: string, matches: (fact: FilmFact) => boolean) =>
    film.facts.some((fact) => fact.kind === kind && fact.at >= before.film.end && matches(fact));
  const inLog = (part: "names" | "removed" | "onDisk" | "committed", broker: string, name: string) =>
    now.logsOf(broker).some((log) => log[part].includes(name));
  const isAnswered = (name: string, isConfirmed: boolean) =>
    now
      .withFate("acknowledged", "lost")
      .some((row) => now.nameOfMessage(row) === name && row.offset >= 0 === isConfirmed);
  const isTotal =
    (...fates: string[]) =>
    (name: string, { total }: Values) =>
      now.total(name, ...fates) === Number(total);
  const isInIsr =
    (expected: boolean) =>
    (name: string, { partitions }: Values) =>
      (partitions ?? ["any"])
        .flatMap((it) => now.statesOf(it).filter((state) => "elr" in state))
        .every((state) => {
          const has = (ids: readonly number[]) => ids.some((id) => now.nodeName(id, state.cluster) === name);
          return !has(state.replicas) || has(state.isr) === expected;
        });
  const isActive = (name: string) => {
    const { cluster } = film.nodes.find((node) => node.name === name) ?? {};
    const term = now.last((it) => it.kind === "elected" && it.cluster === cluster);
    const hasEnded = (it: FilmFact) => it.event === "LeaderResigned" || it.state === "down";
    const end = now.last((it) => it.who === name && (hasEnded(it) || (it.kind === "controller" && !it.active)));
    return term?.who === name && /^(stopping)?$/.test(now.status(name)) && (end?.at ?? -1) < term.at;
  };
  // That each of these has happened is checked where all changes are counted.
  const isCounted = () => true;

  return {
    "change.nothing": () =>
      now.changes().length === before.changes().length &&
      film.nodes.every(({ name }) => now.status(name) === before.status(name) || now.status(name) === "starting") &&
      now.withFate("open").length === before.withFate("open").length,
    "change.lost": (name) => now.has(name, "lost"),
    "change.lost_total": isTotal("lost"),
    "change.failed_total": isTotal("failed", "indefinite"),
    "change.acknowledged_total": isTotal("acknowledged", "lost"),
    "change.failed": (name) => now.has(name, "failed", "indefinite") && !before.has(name, "failed", "indefinite"),
    "change.acknowledged": (name) => isAnswered(name, true) && !before.has(name, "acknowledged"),
    "change.unconfirmed": (name) => isAnswered(name, false),
    "change.duplicate": (name) =>
      film.nodes.some((node) =>
        now.logsOf(node.name).some(({ names }) => names.filter((it) => it === name).length > 1),
      ),
    "change.read": (name, { consumer }) => now.readersOf(name).includes(consumer[0]),
    "change.read_again": (name, { consumer }) =>
      now.readersOf(name).includes(consumer[0]) && now.readersOf(name).length > 1,

    "change.stored": (name, { broker }) => inLog("names", broker[0], name),
    "change.known_committed": (name, { brokers }) => brokers.every((broker) => inLog("committed", broker, name)),
    "change.gone": (name, { broker }) => inLog("removed", broker[0], name),
    "change.truncated": (name, { broker }) =>
      inLog("removed", broker[0], name) && isRecent("truncated", ({ who }) => who === broker[0]),
    "change.not_on_disk": (name, { broker }) =>
      inLog("removed", broker[0], name) && film.facts.some((it) => it.who === broker[0] && it.event === "power_lost"),
    "change.on_disk_at": (name, { brokers }) => brokers.every((broker) => inLog("onDisk", broker, name)),
    "change.on_disk": (name) =>
      now
        .statesOf("any")
        .some((it) => it.replicas.every((id) => inLog("onDisk", now.nodeName(id, it.cluster) ?? "", name))),

    "change.no_leader": (name) => now.statesOf(name)[0].leader < 0,
    "change.leader": (name, { broker }) =>
      now.nodeName(now.statesOf(name)[0].leader, now.statesOf(name)[0].cluster) === broker[0],
    "change.left_isr": isInIsr(false),
    "change.left_isr_of": isInIsr(false),
    "change.joined_isr": isInIsr(true),
    "change.joined_isr_of": isInIsr(true),
    "change.led": isCounted,
    "change.was_in_isr": isCounted,
    "change.was_out_of_isr": isCounted,
    "change.was_controller": isCounted,
    "change.controller": isActive,
    "change.no_controller": () =>
      film.nodes.some(({ cluster }) => !film.nodes.some((node) => node.cluster === cluster && isActive(node.name))),
    "change.stepped_down": (name) => isRecent("follows", ({ who }) => who === name),

    "change.dead": (name) => now.status(name).endsWith("dead"),
    "change.stopped": (name) => /stopp/.test(now.status(name)),
    "change.paused": (name) => now.truth.processState(name, film.end) === "paused",
    "change.running": (name) => now.truth.processState(name, film.end) === "running",
    "change.fenced": (name) =>
      now.last((it) => /^(un)?fenced$/.test(it.kind) && now.nodeName(it.broker ?? -1, it.cluster) === name)?.kind ===
      "fenced",

    "change.left_group": (_, { group }) => isRecent("left", (fact) => fact.group === group[0]),
    "change.rebalance": (name) =>
      /Preparing|Reconciling/.test(now.last((it) => it.kind === "group" && it.group === name)?.state ?? ""),
    "change.assigned": (name, { partitions }) => {
      const owned = now.last((it) => it.kind === "owns" && it.who === name)?.partitions ?? [];
      return partitions.every((partition) => owned.some((index) => now.partitionName(index) === partition));
    },
    "change.coordinator": (name, { broker }) =>
      film.processes[
        decode(film.coordinators).findLast(({ group }) => film.groups?.[group] === name)?.process ?? -1
      ] === broker[0],
    "change.committed": (name) =>
      decode(film.commits).some(({ at, group }) => at >= before.film.end && film.groups?.[group] === name),
  };
}

function waitClaims(now: Account): Claims {
  const { film } = now;
  const waits = (film.waits ?? []).filter(({ at }) => at === film.end);
  const causes = waits.flatMap((wait) => wait.causes);
  const hasCause = (kinds: string) => causes.some(({ kind }) => new RegExp(`^(${kinds})$`).test(kind));
  const isWaiting = (name: string) =>
    now.has(name, "open") ||
    now.total(name, "open") > 0 ||
    (name === "__consumer_offsets" && hasCause("no_coordinator")) ||
    waits.some((it) => it.process === name || (it.partition !== undefined && now.partitionName(it.partition) === name));
  const hasTimer = (kinds: string, process: string, seconds: string[]) =>
    [
      ...(film.timers ?? []).filter(({ until }) => until === null),
      ...causes.map((it) => ({ ...it, process: it.actor })),
    ].some(
      (it) =>
        kinds.includes(it.kind) &&
        it.process === process &&
        Math.ceil(((it.deadline ?? 0) - film.end) / 1e6) === Number(seconds),
    );
  const isImpaired = (name: string) =>
    now.status(name) !== "" ||
    (film.holds ?? []).some(({ process }) => process === name) ||
    (film.links ?? []).some(({ from, to }) => [...from, ...to].includes(name)) ||
    film.facts.some(({ who, state }) => who === name && (state === "down" || state === "paused"));
  const allowsUnclean = /"unclean\.leader\.election\.enable":\s*"?true/.test(film.scenario.text);

  /** A claim about the partition of what waits. `is` tells whether one of some ids is the node with a name. */
  type OfState = (state: State, values: Values, is: (ids: readonly number[], name: string) => boolean) => boolean;
  const ofPartition = (claim: OfState) => (name: string, values: Values) =>
    isWaiting(name) &&
    now
      .statesOf(name)
      .some((state) => claim(state, values, (ids, node) => ids.some((id) => now.nodeName(id, state.cluster) === node)));
  const forLeader = ofPartition(({ leader }, { process: [name] }, is) => is([leader], name) && isImpaired(name));
  const forFollower = ofPartition(
    ({ leader, replicas }, { process: [name] }, is) => is(replicas, name) && !is([leader], name),
  );
  const forIsr = ofPartition(
    ({ replicas }, { has, needs }) => Number(has) < Number(needs) && Number(has) <= replicas.length,
  );
  const forCause = (kinds: string) => (name: string) => isWaiting(name) && hasCause(kinds);

  return {
    "why.nothing": () => now.withFate("open").length === 0,
    "why.summary": isWaiting,
    "why.unknown": isWaiting,
    "why.all_partitions": (_, { count }) => waits.filter(({ kind }) => kind === "partition").length === Number(count),
    "why.leader_session": (name, values) =>
      forLeader(name, values) && hasTimer("leader_session", values.process[0], values.seconds),
    "why.new_leader": forLeader,
    "why.leader_not_replaced": forLeader,
    "why.no_leader": ofPartition(
      ({ leader, elr = [] }, { nodes }, is) =>
        leader < 0 && !allowsUnclean && (elr.length === 0 || nodes.every((it) => is(elr, it))),
    ),
    "why.any_leader": ofPartition(({ leader }) => leader < 0 && allowsUnclean),
    "why.no_complete_replica": ofPartition(({ leader, elr = [] }) => leader < 0 && elr.length === 0),
    "why.only_replica": ofPartition(({ replicas }, { nodes }, is) => replicas.length === 1 && is(replicas, nodes[0])),
    "why.below_min_isr": forIsr,
    "why.watermark_below_min_isr": forIsr,
    "why.follower": forFollower,
    "why.isr_change": (name) => isWaiting(name) && hasCause("isr_change"),
    "why.follower_timer": (name, values) =>
      isWaiting(name) && hasTimer("follower_session follower_lag", values.process[0], values.seconds),
    "why.member_timer": (name, { process, seconds }) =>
      isWaiting(name) && hasTimer("member_session", process[0], seconds),
    "why.process": (name, { process }) => isWaiting(name) && now.status(process[0]) !== "",

    "why.stale_metadata": forCause("stale_leader|stale_metadata"),
    "why.stale_client": forCause("no_metadata|stale_client"),
    "why.slow_link": forCause("slow_link|slow_replication"),
    "why.response": forCause("no_response"),
    "why.response_timer": forCause("no_response"),
    "why.no_connection": forCause("no_connection"),
    "why.no_broker": forCause("no_broker|no_bootstrap"),
    "why.no_producer_id": forCause("no_producer_id"),
    "why.retry": forCause("backoff|retrying"),
    "why.intercepted": forCause("intercepted"),
    "why.no_coordinator": forCause("no_coordinator|coordinator_unknown|no_offsets"),
    "why.member": forCause("member_session"),
    "why.rebalance": forCause(".*rebalance.*|member_busy"),
    "why.processing": forCause("processing"),
    "why.open_transaction": forCause("open_transaction"),

    "why.root_no_quorum": (_, { has, needs }) => hasCause("no_quorum") && Number(has) < Number(needs),
    "why.root_no_controller": () => hasCause("no_quorum"),
    "why.root_election": () => hasCause("quorum_election"),
    "why.root_stale_leader": () => hasCause("stale_leader"),
    "why.root_stale_broker": () => hasCause("stale_leader"),
    "why.root_old_session": () => hasCause("old_session"),
    "why.root_half_open": () => hasCause("half_open"),
    "why.root_held": () => hasCause("intercepted"),
    "why.root_slow": () => hasCause("slow_link"),
    "why.root_cut": (_, { nodes }) =>
      (film.links ?? []).some(
        ({ from, to, until }) => until === null && nodes.some((it) => [...from, ...to].includes(it)),
      ),
    "why.root_starting": (name) => causes.some(({ kind, actor }) => kind === "starting" && actor === name),
    "why.root_paused": (name) => now.status(name).endsWith("paused"),
    "why.root_down": (name) => now.truth.processState(name, film.end) === "down",
    "why.timer_broker_session": (name, { seconds }) => hasTimer("broker_session", name, seconds),
    "why.timer_replica_lag": (name, { seconds }) => hasTimer("replica_lag", name, seconds),
    "why.timer_group_session": (name, { seconds }) => hasTimer("group_session", name, seconds),
  };
}
