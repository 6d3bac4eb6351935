/** Traces one message: sent, appended, replicated, acknowledged, read, truncated or lost. */

import { incarnationAt, lifetimeOf } from "./lifetime.ts";
import { presenceInLog } from "./logs.ts";
import { messageName, NEVER } from "./messages.ts";
import { brokerName, type Run } from "./run.ts";
import { type Micros, spanAt } from "./spans.ts";
import { lanesOfMessage } from "./subject.ts";

export interface TraceEvent {
  readonly at: Micros;
  readonly who: string;
  readonly text: string;
  readonly bad: boolean;
}

/** Returns the leader epoch in which a message was appended. Epoch and offset identify a record in every log. */
export function epochOf(run: Run, index: number): number | null {
  const { partition, offset, sent, acked } = run.messages;
  const until = acked[index] === NEVER ? run.end : acked[index];
  let found: { at: Micros; epoch: number } | null = null;
  for (const log of run.logs) {
    if (log.partition !== partition[index]) continue;
    for (const change of log.changes) {
      if (change.at > until) break;
      const contains = change.first <= offset[index] && offset[index] < change.next;
      if (contains && change.at >= sent[index] && (found === null || change.at < found.at)) found = change;
    }
  }
  return found?.epoch ?? null;
}

export function traceMessage(run: Run, index: number): TraceEvent[] {
  const { sent, acked, lostAt, offset, partition, producer, producers } = run.messages;
  const who = producers[producer[index]];
  const events: TraceEvent[] = [
    { at: sent[index], who, text: `sends ${messageName(run.messages, index)}`, bad: false },
  ];
  const [epoch, lifetime] = [epochOf(run, index), lifetimeOf(run, index)];
  for (const log of run.logs) {
    if (log.partition !== partition[index] || epoch === null) continue;
    const own = run.partitions[log.partition];
    const name = brokerName(run, own, log.broker);
    for (const { from, to } of presenceInLog(log, offset[index], epoch)) {
      if (incarnationAt(own, from) !== incarnationAt(own, lifetime.from)) continue;
      const leads = spanAt(own.history, from).value.leader === log.broker;
      events.push({
        at: from,
        who: name,
        text: `${leads ? "appends" : "copies"} it at offset ${offset[index]}`,
        bad: false,
      });
      if (to === null) continue;
      const isDeleted = own.deletions.includes(to);
      events.push({
        at: to,
        who: name,
        text: isDeleted ? "deletes it with its topic" : "cuts it off",
        bad: !isDeleted,
      });
    }
  }
  if (acked[index] !== NEVER) events.push({ at: acked[index], who, text: "has the acknowledgement", bad: false });
  const readers = new Set<string>();
  for (const read of run.reads) {
    if (read.partition !== partition[index] || read.first > offset[index] || offset[index] >= read.next) continue;
    if (read.at < lifetime.from || read.at >= lifetime.to) continue;
    if (!readers.has(read.client)) events.push({ at: read.at, who: read.client, text: "reads it", bad: false });
    readers.add(read.client);
  }
  if (lostAt[index] !== NEVER)
    events.push({ at: lostAt[index], who: "the new leader", text: "does not have it: it is lost", bad: true });
  for (const mark of lanesOfMessage(run, index).flatMap(({ marks }) => marks)) {
    // Two findings may be about one message.
    if (!events.some(({ at, who, text }) => at === mark.at && who === mark.who && text === mark.text))
      events.push(mark);
  }
  return events.sort((a, b) => a.at - b.at);
}
