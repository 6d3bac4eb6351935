/** The middle of the screen: the cluster at the playhead, or two runs side by side. */

import { ClusterView } from "../cluster/cluster-view.tsx";
import { clusterStateAt, samplesOf } from "../cluster/from-film.ts";
import { partsOf } from "../cluster/parts.ts";
import { actsOf } from "../play/acts.ts";
import type { Run } from "../run/run.ts";
import { Compare } from "./compare.tsx";
import { currentSubject, previousRun, selectSubject, slowMotion, time } from "./state.ts";

export function Stage({ run }: { run: Run }) {
  const subject = currentSubject.value;
  return previousRun.value === null || subject === null ? (
    <RunStage run={run} />
  ) : (
    <Compare run={run} subject={subject} />
  );
}

export function RunStage({ run }: { run: Run }) {
  const subject = currentSubject.value;
  const state = clusterStateAt(run, time.value, { flights: slowMotion.value });
  const focus = subject !== null && "partition" in subject ? run.partitions[subject.partition]?.name : undefined;
  const onFocus = (name: string) => {
    const partition = run.partitions.findIndex((partition) => partition.name === name);
    selectSubject({ kind: "isr", partition });
  };
  return (
    <ClusterView
      state={state}
      parts={partsOf(run, ["controllers"])}
      samples={samplesOf(run)}
      focus={focus}
      onFocus={onFocus}
      {...actsOf(run)}
    />
  );
}
