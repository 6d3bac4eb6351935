/** Names the checkers that cannot judge Apache Kafka. */

import type { Run } from "../run/run.ts";

export function SkippedCheckers({ run }: { run: Run }) {
  const names = run.film.kafka?.skipped_checkers ?? [];
  if (names.length === 0) return null;
  return <p class="soft">These checkers need the inner state of nodes, and did not run: {names.join(", ")}.</p>;
}
