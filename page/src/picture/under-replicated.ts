/** Counts the partitions of a run that lack a replica in their ISR. */

import { exists } from "../run/lifetime.ts";
import { memoize } from "../run/memoize.ts";
import { type Curve, curveOf } from "../run/messages.ts";
import type { Leadership, Partition, Run } from "../run/run.ts";

function isUnderReplicated(state: Leadership): boolean {
  return exists(state) && (state.leader === null || state.isr.length < state.replicas.length);
}

/** True if the partition's ISR shrinks or its leader changes at some time. */
export function isAffected({ history }: Partition): boolean {
  const states = history.map(({ value }) => value).filter(exists);
  return states.some((state) => isUnderReplicated(state) || state.leader !== states[0].leader);
}

export function underReplicatedCurve(run: Run): Curve {
  return memoize(run, "under-replicated curve", () => {
    const [starts, ends]: number[][] = [[], []];
    for (const { history } of run.partitions) {
      const short = history.map(({ value }) => isUnderReplicated(value));
      history.forEach(({ from, to }, index) => {
        if (short[index] && !short[index - 1]) starts.push(Math.max(0, from));
        if (short[index] && short[index + 1] === false) ends.push(to);
      });
    }
    return curveOf(starts, ends);
  });
}
