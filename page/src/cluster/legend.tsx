/** The symbols of the cluster view. */

import type { ComponentChildren } from "preact";
import { BreakMark } from "./wires.tsx";

const whole = (kind: string, text = "") => (
  <span class={`cv-stretch ${kind}`} style="left:0;width:100%">
    {text}
  </span>
);
const middle = (kind: string) => <i class={kind} style="left:50%" />;

const SYMBOLS: readonly (readonly [string, string, ComponentChildren])[] = [
  ["a record with its key; those before it are drawn as one bar", "", whole("cv-kept", "k3")],
  ["the leader's log", "cv-leads", whole("cv-kept")],
  ["a frame surrounds the replicas that are in sync", "", whole("cv-frame-sample")],
  ["records that are not on the disk yet", "", [whole("cv-kept"), whole("cv-unflushed")]],
  ["a replica that is out of the ISR", "cv-out", whole("cv-kept")],
  [
    "the high watermark; the records after it are not on all of the ISR yet",
    "",
    [whole("cv-pending"), middle("cv-watermark")],
  ],
  ["the last stable offset; a transaction is open after it", "", [whole("cv-open"), middle("cv-stable")]],
  [
    "a record of an aborted transaction; ✓ and ✕ are commit and abort markers",
    "",
    whole("cv-kept cv-cell cv-aborted", "k3"),
  ],
  ["records that the leader does not have", "", whole("cv-differs")],
  ["records that retention or compaction has removed", "", whole("cv-gone")],
  ["the start of a leader epoch", "", [whole("cv-kept"), middle("cv-epoch")]],
  ["a consumer's position", "", middle("cv-position")],
  ["a group's committed offset", "", middle("cv-commit")],
];

export function ClusterLegend() {
  return (
    <section aria-label="Symbols of the cluster">
      <h2>The cluster</h2>
      <dl class="pairs cv-legend">
        {SYMBOLS.map(([meaning, kind, symbol]) => (
          <div key={meaning}>
            <dt class={kind}>
              <div class="cv-log" role="img" aria-label="Symbol">
                {symbol}
              </div>
            </dt>
            <dd>{meaning}</dd>
          </div>
        ))}
        <div>
          <dt>
            <svg viewBox="-2 -0.7 4 1.4" role="img" aria-label="Symbol">
              <path class="cv-wire" d="M-2 0H2" />
              <BreakMark />
            </svg>
          </dt>
          <dd>a cut link; a dashed outline is the side that is cut off, a dotted wire a slow link</dd>
        </div>
        <div>
          <dt>
            <svg viewBox="0 -1 40 12" role="img" aria-label="Symbol">
              <path class="cv-leader" d="M2 0h5v10h-5z" />
              <path class="cv-in-sync" d="M12 2h5v6h-5z" />
              <path class="cv-away" d="M22 0h5v10h-5z" />
              <path class="cv-out" d="M32 3.5h5v3h-5z" />
            </svg>
          </dt>
          <dd>in the grid of many partitions: leader, in sync, down but in the ISR, out of the ISR</dd>
        </div>
      </dl>
    </section>
  );
}
