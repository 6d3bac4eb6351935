/** The parts of the drawing that can be left out, and which of them a run needs. */

import { memoize } from "../run/memoize.ts";
import type { Run } from "../run/run.ts";
import { type Micros, spanAt } from "../run/spans.ts";

/** The values of a stop's keys `draw` and `hide`. */
const PARTS = [
  "roles",
  "offsets",
  "isr",
  "high_watermark",
  "controller",
  "acks",
  "racks",
  "timers",
  "controllers",
  "min-isr",
  "disk",
  "epochs",
  "offsets-topic",
] as const;

export type Part = (typeof PARTS)[number];
export type Parts = ReadonlySet<Part>;

/** Racks and timers take no room unless there are some. */
const ALWAYS: readonly Part[] = ["roles", "offsets", "isr", "high_watermark", "controller", "acks", "racks", "timers"];

export const USUAL_PARTS: Parts = new Set([...ALWAYS, "controllers", "min-isr"]);

/** Returns the parts that matter in a run, with those that a stop draws, and without those that it hides. */
export function partsOf(run: Run, drawn: readonly string[] = [], hidden: readonly string[] = []): Parts {
  return memoize(run, `parts ${drawn} without ${hidden}`, () => {
    const isWanted = (part: Part) => drawn.includes(part) || matters(run, part);
    return new Set(PARTS.filter((part) => !hidden.includes(part) && isWanted(part)));
  });
}

function matters(run: Run, part: Part): boolean {
  const { facts, nodes, offsets_partitions: offsets = [] } = run.film;
  const hasLeaderAt = (at: Micros) => run.partitions.some(({ history }) => spanAt(history, at).value.leader !== null);

  switch (part) {
    case "controllers":
      return (
        nodes.some(({ roles }) => roles.length > 1) ||
        nodes.filter(({ roles }) => roles.includes("controller")).length > 1
      );
    case "min-isr":
      return facts.some(({ name, value }) => name === "min.insync.replicas" && Number(value) > 1);
    case "disk":
      return facts.some(({ event }) => event === "power_lost");
    case "offsets-topic":
      // Nothing else in the drawing would explain why a group stops.
      return offsets.some(({ at, leader }) => leader < 0 && hasLeaderAt(at));
    default:
      return ALWAYS.includes(part);
  }
}
