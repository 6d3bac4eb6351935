/** What happened to processes, links and leaders, which explains the course of a metric. */

import type { LabelKey } from "../labels.ts";
import { brokerName, type Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import type { Statement } from "./sentences.ts";

export interface ChartEvent extends Statement {
  readonly at: Micros;
}

/** Transitional events of a process, such as `asked_to_stop`, are left out. */
const PROCESS_EVENTS: Readonly<Record<string, LabelKey>> = {
  running: "watch.event_runs",
  resumed: "watch.event_runs",
  killed: "watch.event_dies",
  halted: "watch.event_dies",
  power_lost: "watch.event_loses_power",
  exited: "watch.event_stops",
  paused: "watch.event_pauses",
};

/** Returns the events after the start of a run and up to a time, in order. */
export function eventsOf(run: Run, until: Micros): ChartEvent[] {
  const events = [...processEvents(run), ...linkEvents(run), ...leaderEvents(run)];
  return events.filter(({ at }) => 0 < at && at <= until).sort((a, b) => a.at - b.at);
}

function processEvents({ film, nodes, clients }: Run): ChartEvent[] {
  const drawn = new Set([...nodes, ...clients].map(({ name }) => name));
  return film.facts.flatMap(({ at, kind, who: name = "", event = "" }): ChartEvent[] => {
    if (kind === "elected") return [{ at, key: "watch.event_elected", name }];
    return kind === "process" && drawn.has(name) && event in PROCESS_EVENTS
      ? [{ at, key: PROCESS_EVENTS[event], name }]
      : [];
  });
}

/** A fault of the network is named after its smaller side, and a single link after both of its ends. */
function linkEvents({ film }: Run): ChartEvent[] {
  const links = (film.links ?? []).flatMap(({ kind, from, to, since, until }) => {
    const [smaller, larger] = [from, to].sort((a, b) => a.length - b.length);
    const isSingle = larger.length === 1;
    const values = { other: larger };
    return smaller.flatMap((name): ChartEvent[] => [
      { at: since, key: isSingle ? `watch.event_link_${kind}` : `watch.event_${kind}`, name, values },
      { at: until ?? Infinity, key: isSingle ? "watch.event_link_healed" : "watch.event_healed", name },
    ]);
  });
  const holds = (film.holds ?? []).flatMap(({ process: name, api, since, until }): ChartEvent[] => [
    { at: since, key: "watch.event_held", name, values: { api } },
    { at: until ?? Infinity, key: "watch.event_released", name, values: { api } },
  ]);
  return [...links, ...holds];
}

function leaderEvents(run: Run): ChartEvent[] {
  const key = run.partitions.length === 1 ? "watch.event_leads" : "watch.event_leads_partitions";

  return run.partitions.flatMap((partition) =>
    partition.history.flatMap(({ from: at, value: { leader } }, index): ChartEvent[] => {
      if (leader === partition.history[index - 1]?.value.leader) return [];
      if (leader === null) return [{ at, key: "watch.event_no_leader", name: partition.name }];
      return [{ at, key, name: partition.name, values: { broker: brokerName(run, partition, leader) } }];
    }),
  );
}
