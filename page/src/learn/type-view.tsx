/** The tab Type: the shell under the picture, led by the chapter's prompts. */

import { useState } from "preact/hooks";
import { label } from "../labels.ts";
import type { Session } from "../play/session.ts";
import { insertCommand, Terminal, TerminalKey } from "../play/terminal.tsx";
import { Dots, NextButton, Panel, Sign, useScrollToWords } from "./frame.tsx";
import { afterPrompt, promptIndex } from "./navigation.ts";
import { type Desk, enter, hasOwnStart } from "./tabs.ts";
import { answerOf, RestartButtons, SessionScene } from "./try-view.tsx";
import { changeWork, workOf } from "./work.ts";

export function TypeView({ desk }: { desk: Desk }) {
  const { chapter, session } = desk;
  const prompts = hasOwnStart(desk) ? (chapter.type ?? []) : [];
  const index = promptIndex(chapter);
  useScrollToWords(index);
  const prompt = prompts.at(index);
  const { typed, shared, sessions } = workOf(chapter);
  const isDone = typed.includes(index);
  const words = prompt
    ? { headline: prompt.show, note: prompt.note }
    : (answerOf(session) ?? { headline: label("type.invitation"), note: label("type.note") });

  const foot = (
    <>
      {prompt?.type && <Suggestion command={prompt.type} isDone={isDone} />}
      <CourseTerminal session={session} />
    </>
  );
  const footer = (
    <>
      <div>
        <RestartButtons desk={desk} />
        {hasOwnStart(desk) && shared !== desk.slot && sessions[shared] !== undefined && (
          <button type="button" class="quiet" data-control="shared_cluster" onClick={() => enter(desk, shared)}>
            {label("type.shared_cluster")}
          </button>
        )}
      </div>
      <Dots
        headlines={prompts.map(({ show }) => show)}
        index={index}
        onChoose={(prompt) => changeWork(chapter, { prompt })}
      />
      <div>
        <NextButton next={afterPrompt(desk)} isDue={isDone} />
      </div>
    </>
  );
  const warning = chapter.type?.length && !hasOwnStart(desk) ? label("type.other_cluster") : "";
  return (
    <Panel {...words} refusal={session.refusal.value || warning} foot={foot} footer={footer}>
      <SessionScene desk={desk} />
    </Panel>
  );
}

function Suggestion({ command, isDone }: { command: string; isDone: boolean }) {
  return (
    <div class="suggestion">
      <button type="button" data-control="insert" onClick={() => insertCommand(command)}>
        <strong>{label("type.insert")}</strong> <code>{withWholeOptions(command)}</code>
      </button>
      <span role="status" class="met">
        {isDone && <Sign text="✓ " />}
        {isDone && label("type.done")}
      </span>
    </div>
  );
}

/** A browser would break a line after the hyphens of `--topic`, and a student would type a blank there. */
function withWholeOptions(command: string) {
  return command.split(/(--[\w.-]+)/).map((part, index) => (index % 2 === 0 ? part : <span key={index}>{part}</span>));
}

export function CourseTerminal({ session }: { session: Session }) {
  const [isLarge, setLarge] = useState(false);
  return (
    <div class="course-terminal" data-large={isLarge || session.editing.value !== null}>
      <Terminal session={session} greeting={label("type.greeting")}>
        <TerminalKey
          name={isLarge ? "smaller" : "larger"}
          sign={isLarge ? "▼" : "▲"}
          onClick={() => setLarge(!isLarge)}
        />
      </Terminal>
    </div>
  );
}
