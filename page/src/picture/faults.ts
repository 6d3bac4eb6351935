/** Lists everything that was done to the cluster, for the lane of faults. */

import { formatList } from "../run/format.ts";
import { memoize } from "../run/memoize.ts";
import type { Process, ProcessStatus, Run } from "../run/run.ts";
import { type Micros, spanAt } from "../run/spans.ts";

export interface Fault {
  readonly kind: Exclude<ProcessStatus, "runs"> | "cut" | "slow" | "disk" | "clock" | "intercept" | "event";
  readonly from: Micros;
  /** Exclusive end; equal to `from` for a fault without a duration, and infinite for one that never ends. */
  readonly to: Micros;
  /** Descriptions, the longest first. */
  readonly labels: readonly string[];
}

/** Returns the faults of a run, sorted by their start. */
export function faultsOf(run: Run): Fault[] {
  return memoize(run, "lane of faults", () =>
    [
      ...processFaults(run),
      ...restarts(run),
      ...linkFaults(run),
      ...hostFaults(run),
      ...intercepts(run),
      ...events(run),
    ].sort((a, b) => a.from - b.from),
  );
}

export function activeFaults(run: Run, at: Micros): Fault[] {
  return faultsOf(run).filter(({ from, to }) => from <= at && (at < to || at === from));
}

function processFaults(run: Run): Fault[] {
  const powerLosses = new Set(
    run.facts.flatMap(({ at, who, raw }) => (raw.event === "power_lost" ? `${at} ${who}` : [])),
  );
  const faults = ({ name, id, status }: Process) =>
    status.flatMap(({ from, to, value }, index): Fault[] => {
      const last = index === status.length - 1;
      // Neither a process that starts later nor a client that has finished is a fault.
      if (value === "runs" || (value === "stopped" && (index === 0 || (last && id === null)))) return [];
      const word = powerLosses.has(`${from} ${name}`) ? "without power" : value;
      const labels = [`${name} ${word}`, name, ...(id === null ? [] : [String(id)])];
      return [{ kind: value, from, to: last ? Number.POSITIVE_INFINITY : to, labels }];
    });
  return [...run.nodes, ...run.clients].flatMap(faults);
}

/** A process that starts again at once has no span in which it is down. */
function restarts(run: Run): Fault[] {
  const all = [...run.nodes, ...run.clients].flatMap(({ name, status, exits }) =>
    exits.filter((at) => spanAt(status, at).value === "runs").map((at) => ({ at, name })),
  );
  return [...new Set(all.map(({ at }) => at))].map((at) => {
    const names = all.filter((restart) => restart.at === at).map(({ name }) => name);
    return { kind: "event", from: at, to: at, labels: [`${formatList(names)} restarted`, "restart"] };
  });
}

function linkFaults({ film }: Run): Fault[] {
  const side = (names: readonly string[]) => (names.length > 3 ? `${names.length} hosts` : formatList(names));
  return (film.links ?? []).map(({ kind, from, to, one_way, since, until }) => {
    const word = kind === "cut" ? "cut" : "slow link";
    const sides = `${side(from)} ${one_way ? "→" : "|"} ${side(to)}`;
    const labels = [`${word}: ${sides}`, `${word}: ${sides.replace(/\b(broker|controller)-/g, "")}`, word, kind];
    return { kind, from: since, to: until ?? Number.POSITIVE_INFINITY, labels };
  });
}

function hostFaults({ film }: Run): Fault[] {
  return (film.faults ?? []).map(({ process, kind, text, since, until }) => ({
    kind,
    from: since,
    to: until ?? Number.POSITIVE_INFINITY,
    labels: [`${process}: ${text}`, text, kind],
  }));
}

function intercepts({ film, facts }: Run): Fault[] {
  return (film.intercepts ?? []).map(({ fact, process, api, since, until }) => ({
    kind: since === until ? "event" : "intercept",
    from: since,
    to: until,
    labels: [facts[fact].text, `${api} of ${process} disturbed`, `${api} disturbed`, "intercept"],
  }));
}

const INSTANT_VERBS = ["reset", "names", "intercept", "wipe", "restore", "remove_member"];
/** Films without `links` and `faults` do not say how long these last. */
const LASTING_VERBS = ["cut", "link", "heal", "disk", "clock"];

function events({ facts, film }: Run): Fault[] {
  const recorded = film.links !== undefined || film.faults !== undefined;
  const verbs = recorded ? INSTANT_VERBS : [...INSTANT_VERBS, ...LASTING_VERBS];
  return facts
    .filter(({ kind, raw }) => kind === "step" && verbs.includes(raw.verb ?? ""))
    .filter(({ index }) => !film.intercepts?.some(({ fact }) => fact === index))
    .map(({ at, text, raw }) => ({
      kind: "event",
      from: at,
      to: at,
      labels: [text, (raw.verb ?? "").replace("_", " ")],
    }));
}

/** Assigns each interval the first row in which it fits. If all `max` rows are taken, it overlaps the one that ends first. */
export function assignRows(intervals: readonly { x0: number; x1: number }[], max: number): number[] {
  const ends: number[] = [];
  return intervals.map(({ x0, x1 }) => {
    const free = ends.findIndex((end) => end <= x0);
    const row = free >= 0 ? free : ends.length < max ? ends.length : ends.indexOf(Math.min(...ends));
    ends[row] = Math.max(x1, ends[row] ?? 0);
    return row;
  });
}
