/** Builds the headline: one sentence on the state at a given time, and a second one with the reason. */

import { formatCount, formatDuration, formatList, pluralize } from "./format.ts";
import { compare, logAt } from "./logs.ts";
import { memoize } from "./memoize.ts";
import { countAt, countLost } from "./messages.ts";
import { type Quorum, quorumFor, quorumStateAt } from "./quorum.ts";
import { statusAt } from "./replica-state.ts";
import { brokerName, nodeOf, type Partition, type Process, type Run, type Violation } from "./run.ts";
import { type Micros, spanAt } from "./spans.ts";
import { breakpointsOf, LONG_QUEUE, lagOf, ownerSpans, pendingOf, type Subject, violationsOn } from "./subject.ts";
import { recordRangesAt } from "./transactions.ts";

/** Consumer lag above this is highlighted. */
const HIGH_LAG = 100;

export interface Headline {
  /** The part that describes normal state. */
  readonly summary: string;
  /** The part that describes abnormal state. */
  readonly warning: string;
  readonly detail: string;
}

export function headlineOf(run: Run, subject: Subject, at: Micros): Headline {
  const headline = stateAt(run, subject, at);
  // At the end of a failed run, the reason for the failure takes priority.
  const failed = run.verdict !== "pass" && run.why !== null && at >= run.end;
  return failed ? { ...headline, detail: `The run failed: ${run.why?.split("\n")[0]}` } : headline;
}

function stateAt(run: Run, subject: Subject, at: Micros): Headline {
  if (subject.kind === "quorum") return quorumHeadline(quorumFor(run, subject), at);
  const found = violationsOn(run, subject).findLast((found) => found.at <= at);
  // A violation stays in the headline until the next breakpoint.
  const recent = found !== undefined && !breakpointsOf(run, subject).some((turn) => found.at < turn && turn <= at);
  if (subject.kind === "group") return recent ? violationHeadline(found) : groupHeadline(run, subject.group, at);
  const partition = run.partitions[subject.partition];
  if (subject.kind === "transactions")
    return recent ? violationHeadline(found) : transactionHeadline(run, partition, at);
  const lost = countLost(run.messages, at, (index) => run.messages.partition[index] === partition.index);
  const { summary, warning } = isrHeadline(run, partition, at);
  const detail = reasonAt(run, partition, at) + describeShare(run, partition, at);
  const logs =
    subject.kind === "logs" && lost === 0
      ? describeDivergence(run, partition, at) || describeTruncation(run, partition, at)
      : "";
  if (logs !== "") return { summary: "", warning: logs, detail };
  if (lost === 0 && warning === "" && found !== undefined) return violationHeadline(found);
  if (lost === 0) return { summary, warning: warning || describeQueue(run, partition, at), detail };
  const loss = `${pluralize(lost, "acknowledged message")} ${lost === 1 ? "is" : "are"} gone.`;
  return subject.kind === "logs" ? { summary: "", warning: loss, detail } : { summary, warning: loss, detail };
}

/** Headline for a violation. The full explanation is in the findings table. */
function violationHeadline({ name, explanation }: Violation): Headline {
  const [first, second = ""] = explanation.split(/(?<=\.) /);
  const detail = first.length + second.length < 200 ? `${first} ${second}` : first;
  return { summary: "", warning: `A checker finds ${name}.`, detail: detail.trim() };
}

/** For a partition without leader or ISR changes, describes its share of the topic's messages. */
function describeShare(run: Run, partition: Partition, at: Micros): string {
  const topic = run.partitions.filter((other) => other.topic === partition.topic).map(({ index }) => index);
  if (partition.history.length > 1) return "";
  if (topic.length < 2) return describeFollowerReads(run, partition, at);
  const sent = run.messages.partition.filter((index, i) => topic.includes(index) && run.messages.sent[i] <= at);
  const own = sent.filter((index) => index === partition.index).length;
  if (own === 0) return "";
  return ` ${partition.name} got ${own === sent.length ? "all" : `${formatCount(own)} of`} ${formatCount(sent.length)} messages.`;
}

/** Describes consumers that fetch from a follower, as those in another rack than the leader do. */
function describeFollowerReads(run: Run, partition: Partition, at: Micros): string {
  const { leader } = spanAt(partition.history, at).value;
  const found = run.clients.flatMap(({ name }) => {
    const reads = run.reads.filter(({ client }) => client === name);
    // Fetch sizes cannot be attributed to a partition if the consumer reads several.
    if (!reads.some((read) => read.at <= at) || reads.some((read) => read.partition !== partition.index)) return [];
    const source = fetchSource(run, name);
    return source === undefined || source.id === leader ? [] : [` ${name} reads from ${source.name}, a follower.`];
  });
  return found.join("");
}

/** Returns the broker that sent the most Fetch response bytes to a consumer. */
function fetchSource(run: Run, client: string): Process | undefined {
  return memoize(run, `source ${client}`, () => {
    const { from, to, api, answer, bytes, processes } = run.frames;
    const sent = new Map<string, number>();
    for (let i = 0; i < from.length; i++) {
      if (processes[to[i]] !== client || answer[i] !== 1 || api[i] !== FETCH) continue;
      sent.set(processes[from[i]], (sent.get(processes[from[i]]) ?? 0) + bytes[i]);
    }
    const max = [...sent].sort((a, b) => b[1] - a[1])[0];
    return run.nodes.find(({ name }) => name === max?.[0]);
  });
}

/** API key of Fetch. */
const FETCH = 1;

/** Describes a long queue of messages awaiting a response, if there is one. */
function describeQueue(run: Run, partition: Partition, at: Micros): string {
  const producers = run.clients.filter(({ topics }) => topics.includes(partition.topic));
  const waiting = producers.reduce((sum, { name }) => sum + countAt(pendingOf(run, name), at), 0);
  return waiting > LONG_QUEUE ? `${formatCount(waiting)} messages wait.` : "";
}

/** Describes records that a replica has and the leader lacks, which will be truncated. */
function describeDivergence(run: Run, partition: Partition, at: Micros): string {
  const { leader } = spanAt(partition.history, at).value;
  const logs = run.logs.filter((log) => log.partition === partition.index);
  const other = logs.find(({ broker }) => broker === leader);
  if (other === undefined) return "";
  const { ranges } = logAt(other, at);
  for (const log of logs) {
    const different = logAt(log, at).ranges.flatMap((range) => compare(range, ranges).different);
    const records = different.reduce((sum, { first, next }) => sum + next - first, 0);
    if (records > 0)
      return `${brokerName(run, partition, log.broker)} has ${pluralize(records, "record")} that the leader does not have.`;
  }
  return "";
}

/** Describes the latest truncation: `broker-2 cuts 30 records off its log.` */
function describeTruncation(run: Run, partition: Partition, at: Micros): string {
  const logs = run.logs.filter((log) => log.partition === partition.index);
  const cuts = logs.flatMap((log) => logAt(log, at).lost.map((lost) => ({ ...lost, broker: log.broker })));
  const last = cuts.sort((a, b) => a.at - b.at).at(-1);
  if (last === undefined) return "";
  const all = cuts.filter((cut) => cut.at === last.at && cut.broker === last.broker);
  const records = all.reduce((sum, { first, next }) => sum + next - first, 0);
  return `${brokerName(run, partition, last.broker)} cuts ${pluralize(records, "record")} off its log.`;
}

function isrHeadline(run: Run, partition: Partition, at: Micros): { summary: string; warning: string } {
  const { isr, leader, replicas } = spanAt(partition.history, at).value;
  const ids = [...isr].sort((a, b) => a - b);
  const status = (id: number) => statusAt(nodeOf(run, partition, id), at);
  const down = ids.filter((id) => status(id) !== "runs");
  const missing = replicas.filter((id) => !isr.includes(id)).sort((a, b) => a - b);
  const wasIn = (id: number) => partition.history.some(({ from, value }) => from <= at && value.isr.includes(id));
  const [out, joining] = [missing.filter(wasIn), missing.filter((id) => !wasIn(id))];
  const alarms: string[] = [];
  if (down.length > 0) alarms.push(`But ${formatList(down)} ${is(down)} ${status(down[0])}.`);
  if (leader === null) alarms.push("Nobody leads.");
  else if (out.length > 0) alarms.push(`${formatList(out)} ${is(out)} out.`);
  if (joining.length > 0) alarms.push(`${formatList(joining)} ${is(joining)} catching up.`);
  return {
    summary: ids.length === 0 ? "Nobody is in sync." : `In sync: ${formatList(ids)}.`,
    warning: alarms.join(" "),
  };
}

function is(items: readonly unknown[]): string {
  return items.length === 1 ? "is" : "are";
}

/** Explains the partition's state: the controller's last change, or a failure it has not detected yet. */
function reasonAt(run: Run, partition: Partition, at: Micros): string {
  const { isr } = spanAt(partition.history, at).value;
  for (const id of isr) {
    const node = nodeOf(run, partition, id);
    if (node === undefined || statusAt(node, at) === "runs") continue;
    const downtime = at - spanAt(node.status, at).from;
    if (downtime < 1e6) return "The controller has not noticed yet.";
    return `The controller has not noticed yet: it has missed the heartbeats of ${node.name} for ${formatDuration(downtime)}.`;
  }
  const last = run.facts.findLast(
    (fact) => fact.at <= at && fact.kind === "partition" && fact.partition === partition.index,
  );
  if (last === undefined) return "All replicas have what the leader has.";
  return describeChange(run, partition, last.raw.reason ?? null, last.at);
}

/** Describes why the controller changed a partition. */
function describeChange(run: Run, partition: Partition, reason: string | null, at: Micros): string {
  const index = partition.history.findIndex((span) => span.from === at);
  const now = spanAt(partition.history, at).value;
  const before = partition.history[Math.max(0, index - 1)].value;
  const names = (ids: readonly number[]) => formatList(ids.map((id) => brokerName(run, partition, id)));
  const removed = names(before.isr.filter((id) => !now.isr.includes(id)));
  const back = names(now.isr.filter((id) => !before.isr.includes(id)));
  const leads = now.leader !== before.leader && now.leader !== null ? brokerName(run, partition, now.leader) : null;
  const then = leads !== null ? `, and ${leads} leads` : now.leader === null ? ", and nobody may take over" : "";
  switch (reason) {
    case "BrokerFenced":
      return `No heartbeat came: the controller fences ${removed || "a broker"}${then}.`;
    case "BrokerUnfenced":
      return `The controller hears from a broker again${then}.`;
    case "ControlledShutdown":
      return `${removed || "A broker"} shuts down in an orderly way${then}.`;
    case "UncleanElection":
      return `An unclean election: ${leads} leads without all that was acknowledged.`;
    case "PreferredElection":
      return `The leadership moves to the preferred replica${leads === null ? "" : `, ${leads}`}.`;
    case "Reassignment":
      return `A reassignment: the replicas are now ${formatList(now.replicas)}.`;
    case "LogDirFailure":
      return `A log directory failed${then}.`;
    case "AlterPartition":
      if (back !== "") return `${back} has copied what it missed${then}.`;
      return removed === ""
        ? "The leader changed the ISR."
        : `${removed} fell behind, and the leader goes on without it${then}.`;
    default:
      return "All replicas have what the leader has.";
  }
}

function transactionHeadline(run: Run, partition: Partition, at: Micros): Headline {
  const intervals = recordRangesAt(run, partition.index, at);
  const total = (verdict: string) =>
    intervals.reduce((sum, { first, next, verdict: is }) => sum + (is === verdict ? next - first : 0), 0);
  const open = total("open");
  const [committed, aborted] = [total("committed"), total("aborted")];
  const down = run.clients.filter(
    ({ kind, status }) => kind === "transactional" && spanAt(status, at).value === "dead",
  );
  const counts = `${pluralize(committed, "record")} ${committed === 1 ? "is" : "are"} committed${aborted > 0 ? `, ${formatCount(aborted)} aborted` : ""}.`;
  if (open === 0) return { summary: counts, warning: "", detail: `No transaction is open in ${partition.name}.` };
  const dead = down.map(
    ({ name, status }) => `${name} has been dead for ${formatDuration(at - spanAt(status, at).from)}`,
  );
  return {
    summary: "",
    warning: `${pluralize(open, "record")} ${open === 1 ? "lies" : "lie"} in the log, undecided.`,
    detail: `${dead.length === 0 ? "The transaction is open" : formatList(dead)}: with read_committed, nobody may read ${open === 1 ? "it" : "them"}.`,
  };
}

function quorumHeadline(quorum: Quorum, at: Micros): Headline {
  const { running, down, leader } = quorumStateAt(quorum, at);
  const all = pluralize(running.length + down.length, "controller");
  const runs = `${running.length} of ${all} ${running.length === 1 || running.length + down.length === 1 ? "runs" : "run"}`;
  if (leader !== null) return { summary: `${leader} leads.`, warning: "", detail: `${runs}.` };
  const detail =
    running.length > down.length
      ? `${runs}. They must notice, and elect a new leader.`
      : `${runs}: that is no majority. Nobody can fence a broker or elect a leader.`;
  return { summary: "", warning: "Nobody leads the controllers.", detail };
}

function groupHeadline(run: Run, name: string, at: Micros): Headline {
  const group = run.groups.find((group) => group.name === name);
  const spans = (group?.partitions ?? []).map((partition) => ({
    partition: run.partitions[partition],
    now: spanAt(ownerSpans(run, name, partition), at),
  }));
  const idle = spans.filter(({ now }) => now.value.idle);
  const owners = [...new Set(spans.filter(({ now }) => now.value.reads).map(({ now }) => now.value.owner))];
  const summary =
    owners.length === 1 && owners[0] !== null
      ? [`${owners[0]} reads ${spans.length > 1 ? "everything" : `partition ${spans[0].partition.number}`}`]
      : owners.length > 2
        ? [`${owners.length} members read`]
        : owners.map((owner) => {
            const other = spans.filter(({ now }) => now.value.reads && now.value.owner === owner);
            return `${owner} reads ${formatList(other.map(({ partition }) => partition.number))}`;
          });
  const longest = [...idle].sort((a, b) => a.now.from - b.now.from)[0];
  const downtime = longest === undefined ? 0 : at - longest.now.from;
  const status = statusAt(
    run.clients.find(({ name }) => name === longest?.now.value.owner),
    at,
  );
  const numbers = formatList(idle.map(({ partition }) => partition.number));
  const idleOwners = [...new Set(idle.map(({ now }) => now.value.owner).filter((owner) => owner !== null))];
  if (idle.length > 0) {
    const detail =
      idleOwners.length === 0
        ? `The members of ${name} have not shared the partitions yet.`
        : `${formatList(idleOwners)} ${idleOwners.length === 1 ? "has" : "have"} been ${status} for ${formatDuration(downtime)}, and still ${idleOwners.length === 1 ? "has" : "have"} ${idle.length === 1 ? "it" : "them"}.`;
    return {
      summary: "",
      warning: `Nobody reads ${idle.length === 1 ? "partition" : "partitions"} ${numbers}.`,
      detail,
    };
  }
  const lag = countAt(lagOf(run, name), at);
  const state = group === undefined ? "unknown" : spanAt(group.history, at).value.state;
  const read = group?.history.some(({ from, value }) => from <= at && value.owners.size > 0) ?? false;
  return {
    summary: summary.length > 0 ? `${formatList(summary)}.` : read ? "Nobody reads any more." : "Nobody reads yet.",
    warning: lag > HIGH_LAG && summary.length > 0 ? `${formatCount(lag)} messages wait.` : "",
    detail: `The group is ${state}.`,
  };
}
