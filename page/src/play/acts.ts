/** What a click in the cluster view does: a step of the session in free play, and a branch in any other run. */

import type { Act } from "../cluster/state.ts";
import type { Run } from "../run/run.ts";
import { actionOf } from "../scenario/actions.ts";
import { branch, runner } from "../view/rerun.ts";
import { run } from "../view/state.ts";
import { sessionOf } from "./session.ts";

/** What can be done to a command that runs in the background. It has no host of its own, and no second start. */
const ACTS_ON_COMMANDS: readonly Act["kind"][] = ["kill", "stop", "pause", "resume"];

/** Returns the properties that make a `ClusterView` of this run clickable, if it can be changed. */
export function actsOf(shown: Run): { onAct?: (act: Act) => void; can?: (act: Act) => boolean } {
  if (runner.value === null || shown !== run.value) return {};
  const hosts = new Set([...shown.nodes, ...shown.clients].map(({ name }) => name));
  const hasHost = (name: string) => hosts.has(name);
  return {
    onAct: (act) => sessionOf(shown)?.perform([act]) ?? branch(shown, actionOf(act)),
    can: (act) =>
      hasHost(act.target) ? act.kind !== "cut" || hasHost(act.other) : ACTS_ON_COMMANDS.includes(act.kind),
  };
}
