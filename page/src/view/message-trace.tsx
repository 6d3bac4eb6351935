/** The steps of the followed message, from its producer to its consumers. */

import { formatCount, formatTime } from "../run/format.ts";
import type { Run } from "../run/run.ts";
import { type TraceEvent, traceMessage } from "../run/trace.ts";
import { follow, followedName, goTo, time } from "./state.ts";

export function MessageTrace({ run, index }: { run: Run; index: number }) {
  const partition = run.partitions[run.messages.partition[index]];
  const offset = run.messages.offset[index];
  return (
    <section class="stack" aria-label={`The way of ${followedName.value}`}>
      <h2 class="row spread">
        The way of {followedName.value}
        <button type="button" onClick={() => follow("")}>
          Stop following
        </button>
      </h2>
      <p class="strong">
        {partition === undefined ? "Its partition is not known" : partition.name}
        {offset >= 0 && `, offset ${formatCount(offset)}`}
      </p>
      <Journey events={traceMessage(run, index)} />
    </section>
  );
}

export function Journey({ events }: { events: readonly TraceEvent[] }) {
  return (
    <ol class="journey">
      {events.map((event) => (
        <li key={`${event.at} ${event.who} ${event.text}`} class={event.at > time.value ? "later" : ""}>
          <button type="button" onClick={() => goTo(event.at)}>
            <span>{formatTime(event.at)}</span>{" "}
            <span>
              <strong class={event.bad ? "bad" : ""}>{event.who}</strong> {event.text}
            </span>
          </button>
        </li>
      ))}
    </ol>
  );
}
