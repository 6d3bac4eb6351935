/** The legend: Kafka's terms, the symbols of the time line, and the keys. */

import type { ComponentChildren } from "preact";
import { ClusterLegend } from "../cluster/legend.tsx";
import { Cross, FindingMark, PauseMark } from "../picture/marks.tsx";
import { offersWhatIf } from "./what-if-file.tsx";

const TERMS: readonly (readonly [string, string])[] = [
  ["leader", "The replica that takes the writes of a partition. The other replicas copy from it."],
  [
    "ISR",
    "The in-sync replicas: the leader and those that keep up with it. With acks=all, a write is acknowledged when all of them have it.",
  ],
  ["high watermark", "The offset below which every replica in the ISR has the records. Consumers read only up to it."],
  [
    "epoch",
    "A number that grows with each new leader. Records carry it, so that replicas can find where their logs differ.",
  ],
  [
    "fenced",
    "The controller has excluded a broker, usually because its heartbeats stopped. It cannot lead or be in an ISR.",
  ],
  ["controller", "The node that decides who leads and who is in sync. It needs a majority of the controllers."],
  ["last stable offset", "The start of the oldest open transaction. With read_committed, consumers stop there."],
  ["committed offset", "The offset at which a group continues after a restart or a rebalance."],
  ["lag", "The number of records that a group has not read yet."],
];

const KEYS: readonly (readonly [readonly string[], string])[] = [
  [["→", "PageDown"], "next decisive moment, or next card"],
  [["←", "PageUp"], "the one before"],
  [["Shift → ←"], "step by single events"],
  [["Home", "End"], "start or end of the run"],
  [["Space"], "play or pause"],
  [["+", "−"], "faster or slower"],
  [["S"], "slow motion on or off"],
  [["C", "B", "."], "cover the future"],
  [["L"], "begin or leave the quiz"],
  [["W"], "what if: break something"],
  [["P"], "projector mode"],
  [["↓", "↑", "F5"], "in projector mode: step, and play"],
  [["F"], "full screen"],
  [["?"], "the legend"],
  [["Esc"], "stop following a message"],
];

/** `keys` is false where there is no time line to explain. */
export function Help({ keys = true }: { keys?: boolean }) {
  return (
    <div class="help">
      <section aria-label="Terms">
        <h2>Terms</h2>
        <dl class="terms">
          {TERMS.map(([term, meaning]) => (
            <div key={term}>
              <dt>{term}</dt> <dd>{meaning}</dd>
            </div>
          ))}
        </dl>
      </section>
      <ClusterLegend />
      {keys && <Symbols />}
    </div>
  );
}

function Symbols() {
  return (
    <section aria-label="The time line">
      <h2>The time line</h2>
      <dl class="pairs">
        <Sample meaning="in the ISR; a notch is a replica that is out">
          <path class="isr" d="M0 2H20V11H40V2H60V20H0Z" />
          <path class="isr-edge" d="M0 2H20V11H40V2H60M0 20H60" stroke-width={2} />
        </Sample>
        <Sample meaning="the leader (thick) and a follower (thin)">
          <path class="leads" d="M0 11H30" stroke-width={6} />
          <path class="follows" d="M30 11H60" stroke-width={2} />
        </Sample>
        <Sample meaning="does not run, but still counts">
          <rect class="hatch" y={2} width={60} height={18} />
        </Sample>
        <Sample meaning="dies; is paused">
          <Cross x={15} y={11} size={7} />
          <PauseMark x={45} y={11} size={7} />
        </Sample>
        <Sample meaning="an error; another finding, such as an outage">
          <FindingMark x={15} y={11} size={7} isGrave />
          <FindingMark x={45} y={11} size={7} isGrave={false} />
        </Sample>
        <Sample meaning="the high watermark; orange records lie above it">
          <path class="waits" d="M20 14L60 2V14Z" />
          <path class="watermark" d="M0 20L20 14H60" stroke-width={2.5} />
        </Sample>
        <Sample meaning="short, decisive intervals are drawn wider; the slider is true time">
          <path class="slants" d="M1 2V19M20 2L42 19M42 2L48 19M59 2V19" stroke-width={1.5} />
          <path class="track" d="M0 19H60" stroke-width={2} />
        </Sample>
      </dl>
    </section>
  );
}

function Sample({ meaning, children }: { meaning: string; children: ComponentChildren }) {
  return (
    <div>
      <dt>
        <svg viewBox="0 0 60 22" role="img" aria-label="Symbol">
          {children}
        </svg>
      </dt>
      <dd>{meaning}</dd>
    </div>
  );
}

export function Keys() {
  return (
    <section class="help keys" aria-label="Keys">
      <h2>Keys, also those of a presenter remote</h2>
      <dl class="pairs">
        {KEYS.filter(([[key]]) => key !== "W" || offersWhatIf()).map(([keys, action]) => (
          <div key={action}>
            <dt>
              {keys.map((key) => (
                <kbd key={key}>{key}</kbd>
              ))}
            </dt>
            <dd>{action}</dd>
          </div>
        ))}
      </dl>
    </section>
  );
}
