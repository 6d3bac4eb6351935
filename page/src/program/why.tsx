/** What the tab "Why?" adds to a finding about a program. */

import type { Lane } from "../film/story.ts";
import { Journey } from "../view/message-trace.tsx";

/** A lane explains itself only if no finding does. One finding can have several lanes, and describes the first. */
export function ProgramSteps({ lane, hasFinding }: { lane: Lane; hasFinding: boolean }) {
  const hasRepetition = ["input", "result"].some((row) => lane.marks.filter((mark) => mark.row === row).length > 1);
  return (
    <>
      {!hasFinding && (
        <section aria-label="Why">
          <p>{lane.explanation}</p>
          {lane.proof !== null && <p class="soft">{lane.proof}</p>}
        </section>
      )}
      {lane.marks.length > 0 && (
        <section aria-label="Steps">
          <h2>Step by step</h2>
          <Journey events={lane.marks} />
          {hasRepetition && <p class="soft">If a step was repeated often, only its first and last times are listed.</p>}
        </section>
      )}
    </>
  );
}
