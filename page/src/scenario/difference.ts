/** Finds the time at which two runs diverge. */

import { messageName, NEVER } from "../run/messages.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";

/** Fact kinds that come from the scenario itself and say nothing about the cluster. */
const SCENARIO_KINDS = ["note", "section", "output"];
/** Steps that change nothing by themselves. A branch leaves some of them out. */
const PASSIVE_VERBS = ["wait", "expect", "command"];
/** Tolerance in microseconds: one more byte in a frame slightly shifts all later events. */
const TOLERANCE = 20_000;

/** The times of everything that happens in a run, by what it is. */
type Times = Map<string, Micros[]>;

/**
 * Returns the first time at which one run has something that the other has not within the tolerance: a fault, an event,
 * a response to a message, a record in a log, or a read. Returns null if there is none.
 */
export function firstDifference(left: Run, right: Run): Micros | null {
  let first = Math.abs(left.end - right.end) > TOLERANCE ? Math.min(left.end, right.end) : Number.POSITIVE_INFINITY;
  const [lefts, rights] = [timesOf(left), timesOf(right)];
  for (const key of new Set([...lefts.keys(), ...rights.keys()])) {
    const [a, b] = [lefts.get(key) ?? [], rights.get(key) ?? []];
    for (let index = 0; index < Math.max(a.length, b.length); index++) {
      const [one, other] = [a[index] ?? Number.POSITIVE_INFINITY, b[index] ?? Number.POSITIVE_INFINITY];
      if (Math.abs(one - other) <= TOLERANCE) continue;
      first = Math.min(first, one, other);
      break;
    }
  }
  return Number.isFinite(first) ? first : null;
}

function timesOf({ facts, messages, logs, reads }: Run): Times {
  const times: Times = new Map();
  const add = (key: string, at: Micros, count = 1) => {
    const list = times.get(key) ?? [];
    times.set(key, list);
    for (let added = 0; added < count; added++) list.push(at);
  };
  for (const { kind, who, text, at, raw } of facts) {
    if (text === "" || SCENARIO_KINDS.includes(kind)) continue;
    // Steps are numbered differently in a branch, and a branch names the node that a lab has described.
    const verb = raw.verb ?? "";
    if (kind !== "step") add(`${who} ${text}`, at);
    else if (!PASSIVE_VERBS.includes(verb)) add(verb === "cut" || verb === "heal" ? text : verb, at);
  }
  messages.answered.forEach((at, index) => {
    const result = messages.acked[index] === NEVER ? "failed" : "acknowledged";
    if (at !== NEVER) add(`${messageName(messages, index)} ${result}`, at);
  });
  // Records count one by one, because the same records may be batched differently.
  for (const { broker, partition, changes } of logs) {
    for (const { at, first, next } of changes) add(`log ${broker} ${partition}`, at, next - first);
  }
  for (const { client, partition, at, first, next } of reads) add(`read ${client} ${partition}`, at, next - first);
  return times;
}
