/** Explains the state at the playhead: the lab's note and the chain of causes. */

import { cards, startLesson } from "../lesson/lesson.tsx";
import { causeChain, chainTitle } from "../run/causes.ts";
import { formatTime } from "../run/format.ts";
import type { Fact, Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import type { Subject } from "../run/subject.ts";
import { traceMessage } from "../run/trace.ts";
import { followedMessage, followedName, goTo, time } from "./state.ts";

/** Returns the lab's latest note. A note is emitted when its step ends, but applies from the step's start. */
function noteAt(run: Run, at: Micros): Fact | undefined {
  const step = ({ cause }: Fact) => (cause === null ? undefined : run.facts[cause]);
  return run.facts.findLast((fact) => fact.kind === "note" && (step(fact)?.at ?? fact.at) <= at);
}

export function Explanation({ run, subject }: { run: Run; subject: Subject }) {
  const note = noteAt(run, time.value);
  const chain = causeChain(run, subject, time.value);
  return (
    <div class="explanation">
      <section aria-label="The lab says">
        <h2>
          The lab says{" "}
          {cards(run).some(({ question }) => question !== null) && (
            <button type="button" onClick={() => startLesson(run)}>
              as a lesson
            </button>
          )}
        </h2>
        <p>{note?.text ?? run.lab.about}</p>
      </section>
      {followedMessage.value !== null ? (
        <MessageTrace run={run} index={followedMessage.value} />
      ) : (
        <section aria-label="Why">
          <h2>{chain.length === 0 ? "Why?" : chainTitle(chain[0])}</h2>
          {chain.length === 0 ? (
            <p class="soft">Nothing has changed yet. Press → to go to the first decisive moment.</p>
          ) : (
            <ol class="chain">
              {chain.map((link) => (
                <li key={`${link.fact.index} ${link.word}`}>
                  <button type="button" title={link.fact.text} onClick={() => goTo(link.fact.at)}>
                    <strong>{link.word}</strong>
                    <span>{link.when}</span>
                  </button>
                </li>
              ))}
            </ol>
          )}
        </section>
      )}
      <CommandOutput run={run} />
    </div>
  );
}

/** Shows the latest command on the lab host and its output, until the next action. */
function CommandOutput({ run }: { run: Run }) {
  const isAction = ({ kind, at, raw }: Fact) =>
    kind === "step" && at <= time.value && !["wait", "expect"].includes(raw.verb ?? "");
  const step = run.facts.findLast(isAction);
  if (step === undefined || step.raw.verb !== "command") return null;
  const printed = run.facts.filter(
    ({ kind, cause, at }) => kind === "output" && cause === step.index && at <= time.value,
  );
  if (printed.length === 0) return null;
  return (
    <section class="prompt" aria-label="On the lab host">
      <pre>
        <strong>$ {step.text}</strong>
        {printed.map(({ text }) => `\n${text}`)}
      </pre>
    </section>
  );
}

function MessageTrace({ run, index }: { run: Run; index: number }) {
  return (
    <section aria-label={`The way of ${followedName.value}`}>
      <h2>
        The way of {followedName.value}{" "}
        <button type="button" onClick={() => (followedName.value = "")}>
          stop following
        </button>
      </h2>
      <ol class="journey">
        {traceMessage(run, index).map((event) => (
          <li key={`${event.at} ${event.who} ${event.text}`} class={event.at > time.value ? "later" : ""}>
            <button type="button" onClick={() => goTo(event.at)}>
              <span>{formatTime(event.at)}</span> <strong class={event.bad ? "bad" : ""}>{event.who}</strong>{" "}
              {event.text}
            </button>
          </li>
        ))}
      </ol>
    </section>
  );
}
