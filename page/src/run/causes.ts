/** Builds the "Why?" chain by following a fact's causes. */

import { formatCount, formatDuration, formatTime } from "./format.ts";
import { quorumFor } from "./quorum.ts";
import { brokerName, type Fact, type Run } from "./run.ts";
import type { Micros } from "./spans.ts";
import type { Subject } from "./subject.ts";

export interface CauseLink {
  readonly fact: Fact;
  /** Short description of the fact. */
  readonly word: string;
  /** Formatted time or duration. */
  readonly when: string;
}

const MAX_CHAIN_LENGTH = 7;

/** Returns the subject's latest change followed by its causes, nearest first. */
export function causeChain(run: Run, subject: Subject, at: Micros): CauseLink[] {
  const chain: CauseLink[] = [];
  let fact = changeAt(run, subject, at);
  while (
    fact !== undefined &&
    fact.kind !== "step" &&
    chain.length < MAX_CHAIN_LENGTH &&
    !chain.some((link) => link.fact === fact)
  ) {
    chain.push({ fact, word: describeFact(run, fact), when: formatTime(fact.at) });
    const cause: Fact | undefined = fact.cause === null ? undefined : run.facts[fact.cause];
    if (isSessionExpiry(fact) && cause !== undefined) {
      chain.push({ fact: cause, word: "no heartbeat", when: `for ${formatDuration(fact.at - cause.at)}` });
      chain.push({ fact: cause, word: describeFact(run, cause), when: formatTime(cause.at) });
      fact = cause.cause === null ? undefined : run.facts[cause.cause];
    } else {
      fact = cause;
    }
  }
  return chain;
}

/** Returns the latest change. Within one millisecond, a change of the subject wins over a process event. */
function changeAt(run: Run, subject: Subject, at: Micros): Fact | undefined {
  const known = run.facts.filter((fact) => fact.at <= at && fact.at > 0 && concerns(run, subject, fact));
  const last = known.at(-1);
  return known.findLast((fact) => last !== undefined && fact.kind !== "process" && fact.at > last.at - 1000) ?? last;
}

/** True if the fact is a broker or member session expiring after missed heartbeats. */
function isSessionExpiry({ kind, raw }: Fact): boolean {
  return kind === "fenced" ? raw.reason === "SessionExpired" : kind === "left" && /expired/.test(raw.why ?? "");
}

function concerns(run: Run, subject: Subject, { kind, partition, group, who }: Fact): boolean {
  if (subject.kind === "group") return group === subject.group && ["assigned", "left", "joined"].includes(kind);
  if (subject.kind === "quorum") {
    return (
      ["elected", "process"].includes(kind) && quorumFor(run, subject).controllers.some(({ name }) => name === who)
    );
  }
  if (subject.kind === "transactions") {
    const writers = run.clients.filter((client) => client.kind === "transactional");
    return kind === "transaction" || (kind === "process" && writers.some(({ name }) => name === who));
  }
  if (partition === subject.partition) return ["partition", "truncated"].includes(kind);
  const own = run.partitions[subject.partition];
  return kind === "process" && own.brokers.some((id) => brokerName(run, own, id) === who);
}

export function chainTitle({ fact }: CauseLink): string {
  switch (fact.kind) {
    case "partition":
      return /leader/.test(fact.text) ? "Why did the leader change?" : "Why did the ISR change?";
    case "truncated":
      return `Why did ${fact.who} cut its log?`;
    case "assigned":
      return "Why were the partitions shared out again?";
    default:
      return "Why?";
  }
}

function describeFact(run: Run, { kind, raw, who, text }: Fact): string {
  switch (kind) {
    case "partition":
      if (raw.leader !== undefined && raw.leader >= 0 && /leader/.test(text))
        return `${brokerName(run, { cluster: raw.cluster ?? "" }, raw.leader)} leads`;
      return raw.isr?.length === 0 ? "ISR empty" : `ISR ${[...(raw.isr ?? [])].sort((a, b) => a - b).join(" ")}`;
    case "process":
      return `${who} ${(raw.event ?? "").replaceAll("_", " ")}`;
    case "fenced":
      return "fenced";
    case "unfenced":
      return "unfenced";
    case "registered":
      return "registered";
    case "leads":
      return `${who} leads`;
    case "follows":
      return `${who} follows ${raw.leader}`;
    case "elected":
      return `${who} elected`;
    case "truncated":
      return `log cut to ${formatCount(raw.to ?? 0)}`;
    case "acknowledged":
      return `${formatCount(raw.count ?? 0)} acknowledged`;
    case "assigned":
      return "shared out";
    case "group":
      return raw.state ?? "group changed";
    case "transaction":
      return text.replace(/^transaction of /, "") || `${raw.id}: ${raw.state}`;
    case "joined":
      return `${raw.client} joins`;
    case "left":
      return text.replace(/^group \S+: /, "").replace(/:.*/, "") || "a member left";
    default:
      return text.length > 30 ? `${text.slice(0, 28)}…` : text || kind;
  }
}
