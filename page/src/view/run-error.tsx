/** Shows why a run produced no film. */

import { runError } from "./rerun.ts";

export function RunError() {
  const outcome = runError.value;
  if (outcome === null) return null;
  if (outcome.kind === "stopped") return <p>The run was stopped.</p>;
  return <pre>{outcome.kind === "crashed" ? outcome.report : outcome.error.shown}</pre>;
}
