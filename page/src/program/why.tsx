/** The tab "Why?" for a finding about a program. */

import type { Lane } from "../film/story.ts";
import { Journey } from "../view/message-trace.tsx";

export function ProgramCauses({ lane }: { lane: Lane }) {
  const hasRepetition = ["input", "result"].some((row) => lane.marks.filter((mark) => mark.row === row).length > 1);
  return (
    <>
      <section class="explanation program-causes" aria-label="Why">
        <p>{lane.explanation}</p>
        {lane.proof !== null && <p class="soft">{lane.proof}</p>}
      </section>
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
