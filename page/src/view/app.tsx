/** The page's root component. */

import { cardIndex, Lesson } from "../lesson/lesson.tsx";
import { Share } from "../lesson/share.tsx";
import { Hatching } from "../picture/hatching.tsx";
import { Picture } from "../picture/picture.tsx";
import { headlineOf } from "../run/headline.ts";
import { messageName } from "../run/messages.ts";
import type { Run } from "../run/run.ts";
import { type Subject, subjectKey, subjectName, subjectsOf } from "../run/subject.ts";
import { Compare } from "./compare.tsx";
import { Editor } from "./editor.tsx";
import { Explanation } from "./explanation.tsx";
import { Gallery } from "./gallery.tsx";
import { Player } from "./player.tsx";
import { RunList, runList } from "./run-list.tsx";
import { save } from "./save.ts";
import { SharedRunStatus } from "./shared-run.tsx";
import {
  covered,
  currentSubject,
  followedMessage,
  followedName,
  playing,
  previousRun,
  projector,
  run,
  selectSubject,
  time,
} from "./state.ts";
import { exportSvg } from "./svg.ts";
import { Tables } from "./tables.tsx";
import { WhatIf, WhatIfBanner } from "./what-if.tsx";

export function App() {
  const [current, subject] = [run.value, currentSubject.value];
  if (current === null) return null;
  return (
    <div class="page" data-projector={projector.value} data-covered={covered.value}>
      <Hatching />
      <header>
        {runList.value.length < 2 ? <h1>{current.lab.title}</h1> : <h1 class="visually-hidden">{current.lab.title}</h1>}
        <RunList />
        <Toolbar run={current} />
      </header>
      <main>
        <SharedRunStatus />
        <WhatIfBanner run={current} />
        {cardIndex.value !== null && <Lesson run={current} />}
        {subject === null ? (
          <div class="headline">
            <p class="summary">No partition, no picture.</p>
            <p class="detail">The table of all events tells what happened.</p>
          </div>
        ) : (
          <>
            <Headline run={current} subject={subject} />
            <Picture run={current} subject={subject} compared={previousRun.value}>
              {(layout) => <Player run={current} layout={layout} />}
            </Picture>
            <Compare run={current} subject={subject} />
            {cardIndex.value === null && <Explanation run={current} subject={subject} />}
            {cardIndex.value === null && <WhatIf run={current} />}
          </>
        )}
        <Gallery run={current} />
        <Editor run={current} />
        <Tables run={current} />
      </main>
      <footer>
        <button type="button" onClick={() => savePicture(current)}>
          save the picture
        </button>{" "}
        <Share run={current} /> <code>{current.reproduce}</code> <span>digest</span> <code>{current.digest}</code>
      </footer>
    </div>
  );
}

const KINDS = {
  isr: { title: "Who is in sync", word: "in sync" },
  logs: { title: "What the logs hold", word: "logs" },
  transactions: { title: "Transactions", word: "transactions" },
  group: { title: "Who reads", word: "group" },
  quorum: { title: "Who leads the controllers", word: "quorum" },
} as const;

function savePicture(run: Run): void {
  const picture = document.querySelector<SVGSVGElement>(".picture > svg");
  const pattern = document.querySelector<SVGElement>("#hatching");
  const sentence = document.querySelector(".summary")?.textContent ?? "";
  if (picture === null || pattern === null) return;
  save(`${run.lab.name}.svg`, "image/svg+xml", exportSvg(picture, pattern, sentence));
}

/** Returns the name of an existing message, for the search field's placeholder. */
function exampleMessage({ messages }: Run): string {
  return messages.sent.length === 0 ? "a message" : messageName(messages, Math.min(250, messages.sent.length >> 1));
}

function Toolbar({ run }: { run: Run }) {
  const subjects = subjectsOf(run);
  const current = currentSubject.value === null ? "" : subjectKey(run, currentSubject.value);
  return (
    <div class="chooser">
      <label>
        <span class="visually-hidden">Picture</span>
        <select
          value={current}
          onChange={(event) => {
            const next = subjects.find((subject) => subjectKey(run, subject) === event.currentTarget.value);
            if (next !== undefined) selectSubject(next);
          }}
        >
          {(Object.keys(KINDS) as (keyof typeof KINDS)[]).map((kind) => {
            const some = subjects.filter((subject) => subject.kind === kind);
            return some.length === 0 ? null : (
              <optgroup key={kind} label={KINDS[kind].title}>
                {some.map((subject) => (
                  <option key={subjectKey(run, subject)} value={subjectKey(run, subject)}>
                    {subjectName(run, subject)} · {KINDS[kind].word}
                  </option>
                ))}
              </optgroup>
            );
          })}
        </select>
      </label>
      <span>seed {run.lab.seed}</span>
      <label class="follow-field">
        <span class="visually-hidden">Follow a message</span>
        <input
          type="search"
          placeholder={`follow ${exampleMessage(run)}`}
          value={followedName.value}
          onChange={(event) => (followedName.value = event.currentTarget.value.trim())}
        />
      </label>
      <button type="button" aria-pressed={covered.value} onClick={() => (covered.value = !covered.value)}>
        cover the future
      </button>
      <button type="button" aria-pressed={projector.value} onClick={() => (projector.value = !projector.value)}>
        projector
      </button>
    </div>
  );
}

function Headline({ run, subject }: { run: Run; subject: Subject }) {
  const { summary, warning, detail } = headlineOf(run, subject, time.value);
  return (
    <div class="headline" aria-live={playing.value ? "off" : "polite"}>
      <p class="summary">
        {summary} {warning !== "" && <em>{warning}</em>}
      </p>
      <p class="detail">
        {followedName.value !== "" && followedMessage.value === null
          ? `No message is named ${followedName.value}.`
          : detail}
      </p>
    </div>
  );
}
