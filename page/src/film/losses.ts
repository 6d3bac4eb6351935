/** Finds the time at which each lost message was lost. `loss_time` in sim/story has the same rule. */

import { type Log, logEnd } from "../run/logs.ts";
import { NEVER } from "../run/messages.ts";
import { nodeOf, type Partition, type Run } from "../run/run.ts";
import { type Micros, type Span, spansOf } from "../run/spans.ts";

/**
 * A message is lost when its last copy goes, or when a broker begins to lead without it, whichever comes first. If the
 * film shows neither, it is lost when the checker found the loss.
 */
export function findLosses(run: Run): void {
  const { fate, partition: partitionOf, offset, acked, lostAt } = run.messages;
  const found = run.violations.find(({ name }) => name === "lost-write")?.at ?? run.end;

  for (let i = 0; i < fate.length; i++) {
    if (fate[i] !== "lost") continue;
    const partition = run.partitions[partitionOf[i]];
    lostAt[i] = found;
    if (partition === undefined || offset[i] === NEVER) continue;

    const logs = run.logs.filter((log) => log.partition === partition.index);
    const leaderLacksIt = ledWithoutAt(run, partition, logs, offset[i], acked[i]);
    const at = Math.min(leaderLacksIt, lastCopyGoneAt(logs, offset[i], acked[i]));
    if (at !== Infinity) lostAt[i] = at;
  }
}

/** A leader that is down for its whole term does not count, because no follower truncates its log to match. */
function ledWithoutAt(run: Run, partition: Partition, logs: readonly Log[], offset: number, acked: Micros): Micros {
  const leaders = partition.history.map(({ from, value }) => ({ at: from, value: value.leader }));

  for (const { from, to, value: leader } of spansOf(leaders, run.end, (a, b) => a === b)) {
    if (leader === null || to <= acked) continue;
    const since = Math.max(from, acked);
    const log = logs.find(({ broker }) => broker === leader);
    const isUp = (span: Span<string>) => ["runs", "paused"].includes(span.value) && span.from < to && since < span.to;

    if (logEnd(log, since) <= offset && nodeOf(run, partition, leader)?.status.some(isUp)) return since;
  }
  return Infinity;
}

function lastCopyGoneAt(logs: readonly Log[], offset: number, acked: Micros): Micros {
  const removals = logs.flatMap(({ changes }) => changes.filter(({ epoch, next }) => epoch < 0 && next <= offset));
  const times = removals.map(({ at }) => Math.max(at, acked));
  return Math.min(...times.filter((at) => logs.every((log) => logEnd(log, at) <= offset)));
}
