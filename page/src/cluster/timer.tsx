/** A timer that is running out, drawn at the node or client whose time it is. */

import type { TimerKind } from "../film/mechanism.ts";
import { type LabelKey, label } from "../labels.ts";
import type { TimerState } from "./state.ts";
import type { View } from "./view.ts";

const SENTENCES: Readonly<Record<TimerKind, LabelKey>> = {
  broker_session: "picture.timer.broker_session",
  replica_lag: "picture.timer.replica_lag",
  group_session: "picture.timer.group_session",
  rebalance: "picture.timer.rebalance",
  quorum_fetch: "picture.timer.quorum_fetch",
  quorum_election: "picture.timer.quorum_election",
  request: "picture.timer.request",
  delivery: "picture.timer.delivery",
};

const isClientTimeout = ({ kind }: TimerState) => kind === "request" || kind === "delivery";

/** Returns the timers that decide what happens next. A client's own timeout does so only while no other runs. */
export function decisiveTimers({ state: { timers = [] }, parts }: View): TimerState[] {
  if (!parts.has("timers")) return [];
  const ofCluster = timers.filter((timer) => !isClientTimeout(timer));
  return ofCluster.length > 0 ? ofCluster : [...timers];
}

export function timerOf(view: View, name: string): TimerState | undefined {
  return decisiveTimers(view).find(({ process }) => process === name);
}

function timeLeft({ state }: View, { started, deadline }: TimerState) {
  const left = Math.max(0, deadline - (state.at ?? started));
  return { seconds: Math.ceil(left / 1e6), share: Math.min(1, left / Math.max(1, deadline - started)) };
}

export function timerSentence(view: View, timer: TimerState): string {
  return label(SENTENCES[timer.kind], { name: timer.process, seconds: timeLeft(view, timer).seconds });
}

export function Timer({ view, timer }: { view: View; timer: TimerState | undefined }) {
  if (timer === undefined) return null;
  const { seconds, share } = timeLeft(view, timer);
  return (
    <span class="cv-timer" data-timer={timer.kind} title={`${timerSentence(view, timer)} (${timer.setting})`}>
      <i style={{ "--left": share.toFixed(2) }} />
      <span>
        {label(isClientTimeout(timer) && view.state.hasLetters ? "picture.timer.timeout" : "picture.timer.seconds", {
          seconds,
        })}
      </span>
    </span>
  );
}
