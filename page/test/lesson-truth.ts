/**
 * What the lesson view must draw at a time, found by replaying the rows of a film one by one. It uses none of the page's
 * code, and knows only films whose messages all have different names.
 */

import type { Film, FilmFact } from "../src/film/format.ts";

type Row = Record<string, number>;

/** A record in a log. */
interface Entry {
  readonly name: string;
  readonly epoch: number;
}

export function decode(table: Readonly<Record<string, readonly number[] | undefined>> = {}): Row[] {
  const sums: Row = {};
  return (Object.values(table)[0] ?? []).map((_, index) => {
    for (const [name, column] of Object.entries(table)) sums[name] = (sums[name] ?? 0) + (column?.[index] ?? 0);
    return { ...sums };
  });
}

const STATUS: Record<string, string> = {
  started: "starting",
  running: "",
  resumed: "",
  asked_to_stop: "stopping",
  paused: "❚❚ paused",
  killed: "✕ dead",
  power_lost: "✕ dead",
  halted: "✕ dead",
  exited: "■ stopped",
};

export class Truth {
  private readonly records: Row[];
  private readonly changes: Row[];
  private readonly messages: Row[];
  private readonly tables: Record<"watermarks" | "reads" | "commits" | "processing", Row[]>;

  constructor(readonly film: Film) {
    this.records = decode(film.records);
    this.changes = [...decode(film.ends), ...decode(film.appends)].sort((a, b) => a.at - b.at);
    this.messages = decode(film.messages);
    const { watermarks, reads, commits, processing } = film;
    this.tables = {
      watermarks: decode(watermarks),
      reads: decode(reads),
      commits: decode(commits),
      processing: decode(processing),
    };
  }

  /** Returns a line for each client, partition and replica. */
  factsAt(at: number): string[] {
    const clients = this.film.clients.filter(({ name, kind }) => {
      const startedAt = this.film.facts.find((fact) => fact.who === name && fact.event === "running")?.at ?? Infinity;
      return kind === "consumer" ? startedAt <= at : startedAt === 0 || this.sentBy(name, at).length > 0;
    });
    const cards = clients.map(({ name, kind, acks }) => {
      const shelves = kind === "consumer" ? this.consumerShelves(name, at) : this.producerShelves(name, acks, at);
      return [`${name}:`, this.statusOf(name, at), ...shelves].filter((part) => part !== "").join(" | ");
    });

    const byNumber = [...this.film.partitions.keys()].sort(
      (a, b) => this.film.partitions[a].partition - this.film.partitions[b].partition,
    );
    return [...cards.sort(), ...byNumber.flatMap((partition) => this.partitionLines(partition, at))];
  }

  /** Returns the partition of each message that has no result yet, by its name. */
  waitingAt(at: number): Map<string, number> {
    const open = this.messages.filter(({ made, answered }) => made <= at && (answered < 0 || answered > at));
    return new Map(open.map((row) => [this.nameOf(row), row.partition]));
  }

  processState(name: string, at: number): string | undefined {
    return this.lastFact(at, ({ kind, who }) => kind === "process" && who === name)?.state;
  }

  private nodeName(id: number): string {
    return this.film.nodes.find((node) => node.id === id)?.name ?? "";
  }

  private lastFact(at: number, matches: (fact: FilmFact) => boolean): FilmFact | undefined {
    return this.film.facts.findLast((fact) => fact.at <= at && matches(fact));
  }

  statusOf(name: string, at: number): string {
    const fact = this.lastFact(
      at,
      ({ kind, who, event = "" }) => kind === "process" && who === name && event in STATUS,
    );
    return STATUS[fact?.event ?? "exited"];
  }

  stateOf(partition: number, at: number): Required<FilmFact> {
    return this.lastFact(at, (fact) => fact.kind === "partition" && fact.partition === partition) as Required<FilmFact>;
  }

  /** Returns a broker's log, and the entries that it has removed from it. */
  logOf(partition: number, broker: number, at: number): { log: Entry[]; removed: Entry[] } {
    const process = this.film.processes.indexOf(this.nodeName(broker));
    const log: Entry[] = [];
    const removed: Entry[] = [];

    for (const row of this.changes) {
      if (row.at > at || row.process !== process || row.partition !== partition) continue;
      removed.push(...log.splice(row.first ?? row.offset));
      for (let offset = row.first; offset <= row.last; offset++) {
        const record = this.records.find(
          (it) => it.partition === partition && it.offset === offset && it.epoch === row.epoch,
        );
        log.push({ name: this.film.texts?.[record?.value ?? -1] ?? "?", epoch: row.epoch });
      }
    }
    return { log, removed };
  }

  private nameOf({ process, number }: Row): string {
    return this.film.names?.find((it) => it.process === process && it.number === number)?.name ?? "?";
  }

  /** A message is crossed out if its fate is to be lost, and it has no copy left or a leader has taken over without it. */
  isLost(name: string, at: number): boolean {
    const message = this.messages.find((row) => this.nameOf(row) === name);
    if (message === undefined || this.film.fates[message.fate] !== "lost" || message.answered > at) return false;

    const terms = this.film.facts.filter((fact) => fact.kind === "partition" && fact.partition === message.partition);
    const leaderThen = this.stateOf(message.partition, message.answered).leader;
    const lacksIt = (leader: number, when: number) =>
      leader >= 0 && !this.logOf(message.partition, leader, when).log.some((entry) => entry.name === name);
    const wasAppended = this.records.some((record) => this.film.texts?.[record.value] === name && record.at <= at);

    // With acks=0, a message may never reach a log. It is lost without any election, by the film's end at the latest.
    if (!wasAppended && at >= this.film.end) return true;

    const { replicas } = this.stateOf(message.partition, at);
    if (wasAppended && replicas.every((broker) => lacksIt(broker, at))) return true;

    // An old leader can acknowledge a message that is lost from that moment.
    const leadsWithoutIt = (leader: number, when: number) =>
      lacksIt(leader, when) && this.processState(this.nodeName(leader), when) !== "down";
    if (message.offset >= 0 && leadsWithoutIt(leaderThen, message.answered)) return true;

    return terms.some(
      ({ at: since, leader = -1 }, index) =>
        message.answered < since && since <= at && leader !== terms[index - 1]?.leader && leadsWithoutIt(leader, since),
    );
  }

  private mark(name: string, at: number): string {
    return this.isLost(name, at) ? `${name}✕` : name;
  }

  private sentBy(producer: string, at: number): Row[] {
    return this.messages.filter(({ process, made }) => this.film.processes[process] === producer && made <= at);
  }

  private producerShelves(name: string, acks: string | undefined, at: number): string[] {
    const sent = this.sentBy(name, at);
    const isAnswered = ({ answered }: Row) => answered >= 0 && answered <= at;
    const isAcknowledged = (row: Row) =>
      isAnswered(row) && ["acknowledged", "lost"].includes(this.film.fates[row.fate]);
    const outline = (row: Row) => `(${this.nameOf(row)})`;

    const acksOf = ({ made }: Row) =>
      this.film.acks_changes?.findLast((it) => it.process === name && it.at <= made)?.acks ?? acks;
    const done = (isAssumed: boolean) =>
      sent
        .filter((row) => isAcknowledged(row) && (acksOf(row) === "0") === isAssumed)
        .map((row) => this.mark(this.nameOf(row), at));
    return [
      shelf("acknowledged", done(false)),
      shelf("takes as delivered", done(true)),
      shelf("waiting", sent.filter((row) => !isAnswered(row)).map(outline)),
      shelf("failed", sent.filter((row) => isAnswered(row) && !isAcknowledged(row)).map(outline)),
    ];
  }

  private consumerShelves(name: string, at: number): string[] {
    const ownerOf = (client: string) => this.film.clients.find((it) => it.name === client)?.group ?? client;
    const processedBefore = new Set<string>();
    const shelves = { done: [] as string[], working: [] as string[], abandoned: [] as string[] };

    for (const read of this.tables.reads.filter((row) => row.at <= at)) {
      const client = this.film.processes[read.process];
      const slow = this.tables.processing.find(
        (row) => row.at === read.at && row.partition === read.partition && row.process === read.process,
      );
      const ended =
        this.film.facts.find((it) => it.who === client && it.state === "down" && it.at >= read.at)?.at ?? Infinity;

      for (let offset = read.first; offset <= read.last; offset++) {
        const letter = this.committedName(read.partition, offset, read.at);
        const done = read.at + (slow?.delay ?? 0) + (offset - read.first + 1) * (slow?.each ?? 0);
        const isDone = done <= Math.min(at, ended);
        const key = `${ownerOf(client)} ${letter}`;
        const label = processedBefore.has(key) ? `${letter}-again` : letter;

        if (client === name && isDone) shelves.done.push(this.isLost(letter, at) ? `${label}✕` : label);
        else if (client === name) shelves[ended <= at ? "abandoned" : "working"].push(`(${letter})`);
        if (isDone) processedBefore.add(key);
      }
    }
    return [
      shelf(this.tables.processing.length > 0 ? "processed" : "has read", shelves.done),
      shelf("working on", shelves.working),
      shelf("not finished", shelves.abandoned),
    ];
  }

  /** Returns the record that the latest high watermark to pass an offset has committed. */
  private committedName(partition: number, offset: number, at: number): string {
    const passed = this.tables.watermarks.findLast(
      (it) => it.partition === partition && it.at <= at && it.offset > offset,
    );
    const broker = this.film.nodes.find(({ name }) => name === this.film.processes[passed?.process ?? -1])?.id ?? -1;
    return this.logOf(partition, broker, passed?.at ?? at).log[offset]?.name ?? "?";
  }

  private partitionLines(partition: number, at: number): string[] {
    const { topic, partition: number } = this.film.partitions[partition];
    const { leader, isr, replicas } = this.stateOf(partition, at);
    // If the controller fences two brokers at once, the second is the leader for no time.
    const isLasting = (fact: FilmFact) => fact.kind === "partition" && this.stateOf(partition, fact.at) === fact;
    const lastLeader = this.lastFact(at, (fact) => isLasting(fact) && fact.leader !== -1)?.leader ?? -1;

    // What a leader had committed stays committed in the picture, even if its own disk loses it while it is down.
    const term = this.lastFact(
      at,
      (fact) =>
        fact.who === this.nodeName(lastLeader) &&
        fact.partition === partition &&
        ["leads", "follows"].includes(fact.kind),
    );
    const end = this.film.facts.find(
      (fact) => term?.kind === "leads" && fact.who === term.who && fact.state === "down" && fact.at > term.at,
    );
    const ledUntil = Math.min(at, (end?.at ?? Infinity) - 1);
    const hasShrunk =
      this.logOf(partition, lastLeader, at).log.length < this.logOf(partition, lastLeader, ledUntil).log.length;
    const asOf = hasShrunk ? ledUntil : at;

    const leaderLog = this.logOf(partition, lastLeader, asOf).log;
    const process = this.film.processes.indexOf(this.nodeName(lastLeader));
    const known = this.tables.watermarks.findLast(
      (it) => it.partition === partition && it.process === process && it.at <= asOf,
    );
    const watermark = Math.min(leaderLog.length, known?.offset ?? 0);

    const marks = (this.film.groups ?? []).flatMap((name, group) => {
      const commit = this.tables.commits.findLast(
        (it) => it.group === group && it.partition === partition && it.at <= at,
      );
      if (commit === undefined) return [];
      return `${name} continues here${watermark > commit.offset ? `, lag ${watermark - commit.offset}` : ""} @${commit.offset}`;
    });
    const state =
      leader < 0 ? ["no leader"] : [`in sync: ${isr.length} of ${replicas.length}`, `high watermark ${watermark}`];

    const brokers = this.film.nodes.filter(
      ({ id, roles }) => roles.includes("broker") && (this.film.partitions.length === 1 || replicas.includes(id)),
    );
    const rows = brokers.map(({ id, name }) => {
      const { log, removed } = replicas.includes(id) ? this.logOf(partition, id, at) : { log: [], removed: [] };
      const cells = log.map((entry, offset) => {
        const isCommitted = offset < watermark && (leader < 0 || leaderLog[offset].epoch === entry.epoch);
        return isCommitted || this.isLost(entry.name, at) ? this.mark(entry.name, at) : `(${entry.name})`;
      });
      const gone = removed.filter((it) => this.isLost(it.name, at) && !log.some((entry) => entry.name === it.name));

      const parts = [`  ${name}:`, this.roleOf(partition, id, at), isr.includes(id) ? "framed" : ""];
      const deleted = shelf("deleted", [...new Set(gone.map((it) => `${it.name}✕`))].sort());
      return [...parts, ["log", ...cells].join(" "), deleted].filter((part) => part !== "").join(" | ");
    });
    return [[`${topic}-${number}:`, ...state, ...marks.sort()].join(" | "), ...rows];
  }

  private roleOf(partition: number, broker: number, at: number): string {
    const name = this.nodeName(broker);
    const { leader, isr, replicas } = this.stateOf(partition, at);
    const isHeld = this.film.holds?.some((it) => it.process === name && it.since <= at && at < (it.until ?? Infinity));
    const status = this.statusOf(name, at) || (isHeld ? "❚❚ held" : "");
    if (!replicas.includes(broker)) return status || "no replica";
    if (leader === broker) return status === "" ? "★ leader" : `${status} ★`;

    const endsRole = (fact: FilmFact) =>
      fact.state === "down" || (fact.kind === "follows" && fact.partition === partition);
    const beginsRole = (fact: FilmFact) => fact.kind === "leads" && fact.partition === partition;
    const own = this.lastFact(at, (fact) => fact.who === name && (beginsRole(fact) || endsRole(fact)));
    if (own?.kind === "leads") return status === "" ? "☆ old leader" : `${status} ☆`;
    if (status !== "") return status;
    return isr.includes(broker) ? "in sync" : "out of sync";
  }
}

function shelf(title: string, letters: readonly string[]): string {
  return letters.length === 0 ? "" : `${title} ${letters.join(" ")}`;
}
