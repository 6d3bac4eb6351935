/** What a click in the cluster view does: a step of the session in free play, and a branch in any other run. */

import { isPlainAct, suitsHosts } from "../cluster/acts.ts";
import type { ClusterViewProps } from "../cluster/cluster-view.tsx";
import type { Run } from "../run/run.ts";
import { actionOf } from "../scenario/actions.ts";
import { branch, runner } from "../view/rerun.ts";
import { run } from "../view/state.ts";
import { sessionOf } from "./session.ts";

/** Returns the properties that make a `ClusterView` of this run clickable, if it can be changed. */
export function actsOf(shown: Run): Pick<ClusterViewProps, "onAct" | "can"> {
  if (runner.value === null || shown !== run.value) return {};
  const hosts = [...shown.nodes, ...shown.clients];
  const session = sessionOf(shown);
  if (session) return { onAct: (act) => session.perform([act]), can: (act) => suitsHosts(act, hosts) };
  return {
    onAct: (act) => isPlainAct(act) && branch(shown, actionOf(act)),
    can: (act) => isPlainAct(act) && suitsHosts(act, hosts),
  };
}
