/** Leadership of the controller quorum over time. */

import type { FilmFact } from "../film/format.ts";
import { statusAt } from "./replica-state.ts";
import type { Process, Run } from "./run.ts";
import { type Change, type Micros, type Span, spanAt, spansOf } from "./spans.ts";

export interface Quorum {
  readonly cluster: string;
  readonly controllers: readonly Process[];
  /** Name of the leader, or null while there is none. */
  readonly leaders: readonly Span<string | null>[];
}

/** A leader's term lasts from its election until it goes down, resigns, or another controller is elected. */
export function quorumOf(
  cluster: string,
  controllers: readonly Process[],
  facts: readonly FilmFact[],
  end: Micros,
): Quorum {
  const changes: Change<string | null>[] = [{ at: 0, value: null }];
  for (const { at, kind, who, event, active } of facts) {
    const leader = changes[changes.length - 1].value;
    const down = kind === "process" && ["killed", "power_lost", "halted", "paused", "exited"].includes(event ?? "");
    const resigned = (kind === "controller" && active === false) || event === "LeaderResigned";
    if (kind === "elected") changes.push({ at: Math.max(0, at), value: who ?? null });
    else if (leader === who && (down || resigned)) changes.push({ at, value: null });
  }
  return { cluster, controllers, leaders: spansOf(changes, end, Object.is) };
}

/** Returns the quorum of a subject's cluster. It is empty if the run has no such cluster. */
export function quorumFor(run: Run, { cluster = "" }: { readonly cluster?: string }): Quorum {
  return run.quorums.find((quorum) => quorum.cluster === cluster) ?? quorumOf(cluster, [], [], run.end);
}

/** The longest time without a leader, if there was any after the first election. */
export function longestLeaderless(quorum: Quorum): Span<string | null> | undefined {
  const first = quorum.leaders.findIndex(({ value }) => value !== null);
  const gaps = quorum.leaders.filter(({ value }, index) => value === null && index > first);
  return gaps.sort((a, b) => b.to - b.from - (a.to - a.from))[0];
}

export function quorumBreakpoints(quorum: Quorum): Micros[] {
  const statusChanges = quorum.controllers.flatMap(({ status }) => status.map(({ from }) => from));
  return [...quorum.leaders.map(({ from }) => from), ...statusChanges];
}

/** Returns the running and non-running controllers and the leader at the given time. */
export function quorumStateAt(
  quorum: Quorum,
  at: Micros,
): { running: Process[]; down: Process[]; leader: string | null } {
  const running = quorum.controllers.filter((controller) => statusAt(controller, at) === "runs");
  const down = quorum.controllers.filter((controller) => !running.includes(controller));
  return { running, down, leader: spanAt(quorum.leaders, at).value };
}
