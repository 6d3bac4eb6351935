/** The tabs of the side pane while a run is shown. */

import { AskTheClass, cardIndex, cards, Lesson } from "../lesson/lesson.tsx";
import { ShellPane } from "../play/pane.tsx";
import { ProgramOutput } from "../program/output.tsx";
import type { Run } from "../run/run.ts";
import { Editor } from "./editor.tsx";
import { Explanation } from "./explanation.tsx";
import { Help, Keys } from "./help.tsx";
import { MessageTrace } from "./message-trace.tsx";
import { runner } from "./rerun.ts";
import type { Tab } from "./side-pane.tsx";
import { currentSubject, followedMessage } from "./state.ts";
import { Tables } from "./tables.tsx";
import { WhatIf } from "./what-if.tsx";
import { hasProgram, offersWhatIf, WhatIfAsFile } from "./what-if-file.tsx";

export function tabsOf(run: Run): Tab[] {
  const hasSimulator = runner.value !== null;
  const tabs: (Tab | false)[] = [
    // The causes would give away the answers of a lesson.
    cardIndex.value === null
      ? { id: "why", label: "Why?", content: <Why run={run} /> }
      : { id: "why", label: "Quiz", wide: showsOutput(run, cardIndex.value), content: <Lesson run={run} /> },
    run.film.output !== undefined && {
      id: "output",
      label: "Output",
      wide: true,
      content: <ProgramOutput run={run} output={run.film.output} />,
    },
    offersWhatIf() && {
      id: "what-if",
      label: "What if",
      content: hasSimulator && !hasProgram(run) ? <WhatIf run={run} /> : <WhatIfAsFile run={run} />,
    },
    hasSimulator && { id: "shell", label: "Shell", wide: true, content: <ShellPane run={run} /> },
    hasSimulator && { id: "scenario", label: "Scenario", wide: true, content: <Editor run={run} /> },
    { id: "data", label: "Data", wide: true, content: <Tables run={run} /> },
    { id: "legend", label: "Legend", wide: true, content: <Help /> },
    { id: "keys", label: "Keys", wide: true, content: <Keys /> },
  ];
  return tabs.filter((tab) => tab !== false);
}

const showsOutput = (run: Run, card: number) => (cards(run)[card]?.printedUntil ?? null) !== null;

function Why({ run }: { run: Run }) {
  const subject = currentSubject.value;
  if (followedMessage.value !== null) return <MessageTrace run={run} index={followedMessage.value} />;
  return (
    <div class="stack why">
      <Explanation run={run} subject={subject} />
      {run.film.focus === undefined && subject?.kind !== "program" && <AskTheClass run={run} />}
    </div>
  );
}
