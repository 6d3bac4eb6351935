/** Selects the panels of a picture. */

import type { Layout } from "../picture/layout.ts";
import { quorumFor } from "../run/quorum.ts";
import type { Run } from "../run/run.ts";
import type { Subject } from "../run/subject.ts";
import { pendingPanels, undecidedPanel, unreadPanel } from "./curve.tsx";
import { isrPanel, smallIsrPanel } from "./isr.tsx";
import { logsPanel, transactionsPanel } from "./logs.tsx";
import { ownersPanel } from "./owners.tsx";
import type { Panel } from "./panel.tsx";
import { quorumPanel } from "./quorum.tsx";

export function panelsOf(run: Run, subject: Subject, layout: Layout): Panel[] {
  if (subject.kind === "group") {
    const group = run.groups.find(({ name }) => name === subject.group);
    return group === undefined ? [] : [ownersPanel(run, group, layout), unreadPanel(run, group, layout)];
  }
  if (subject.kind === "quorum") {
    // Show the ISR too: without an active controller, a dead broker stays in it.
    const quorum = quorumFor(run, subject);
    return [
      quorumPanel(run, quorum, layout),
      ...run.partitions
        .filter(({ cluster }) => cluster === quorum.cluster)
        .slice(0, 1)
        .map((partition) => smallIsrPanel(run, partition, layout)),
    ];
  }
  const partition = run.partitions[subject.partition];
  switch (subject.kind) {
    case "isr":
      return [isrPanel(run, partition, layout), ...pendingPanels(run, partition, layout)];
    case "logs":
      return [logsPanel(run, partition, layout), smallIsrPanel(run, partition, layout)];
    case "transactions":
      return [transactionsPanel(run, partition, layout), undecidedPanel(run, partition, layout)];
  }
}
