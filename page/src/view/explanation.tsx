/** Explains the state at the playhead: the findings and the lab's note. */

import { ProgramSteps } from "../program/why.tsx";
import { findingsAt, isGrave } from "../run/findings.ts";
import { formatClock } from "../run/format.ts";
import { noteAt } from "../run/notes.ts";
import type { Run } from "../run/run.ts";
import { type Subject, storyOf, subjectKey } from "../run/subject.ts";
import { CommandOutput } from "./command-output.tsx";
import { Findings, VerdictLine } from "./findings.tsx";
import { Fold } from "./fold.tsx";
import { Kept } from "./kept.tsx";
import { SkippedCheckers } from "./skipped-checkers.tsx";
import { time } from "./state.ts";

/** `subject` is null for a run without any picture. */
export function Explanation({ run, subject }: { run: Run; subject: Subject | null }) {
  const isEnd = time.value >= run.end;
  const findings = findingsAt(run, time.value);
  const grave = findings.filter(isGrave);
  const latest = grave.filter(({ at }) => at === grave[0].at);
  const others = findings.filter((finding) => !isGrave(finding));

  const lane = subject === null ? undefined : storyOf(run, subject)?.lane;

  // The pane has room for about one long section.
  const isOtherFolded = others[0]?.severity === "outage" && grave.length > 0;
  return (
    <div class="explanation">
      <Kept>{isEnd && <VerdictLine run={run} />}</Kept>
      <Kept>
        {grave.length > 0 && <Findings run={run} findings={grave} open={isEnd ? grave.length : latest.length} />}
      </Kept>
      {lane === undefined && <Note run={run} />}
      <CommandOutput run={run} folded={findings.length > 0} />
      <Kept>
        {others.length > 0 && (
          <Findings run={run} findings={others} open={isEnd ? others.length : isOtherFolded ? 0 : 1} />
        )}
      </Kept>
      {subject !== null && lane !== undefined && (
        <ProgramSteps lane={lane} hasFinding={run.findings.some((it) => it.subject === subjectKey(run, subject))} />
      )}
      <Kept>{isEnd && <SkippedCheckers run={run} />}</Kept>
      <Kept>
        {lane === undefined && findings.length === 0 && (
          <p class="soft">The arrow keys go from one decisive moment to the next.</p>
        )}
      </Kept>
    </div>
  );
}

function Note({ run }: { run: Run }) {
  const note = noteAt(run, time.value);
  const text = note?.fact.text ?? run.lab.about;
  return (
    <Kept>
      {text !== "" && (
        <section aria-label="The lab says">
          {note?.isPast ? (
            // The cluster has changed since, so the note may contradict the headline.
            <Fold label={`What the lab said at ${formatClock(note.fact.at)}`} folded>
              {() => <p class="soft">{text}</p>}
            </Fold>
          ) : (
            <>
              <h2>The lab says</h2>
              <p>{text}</p>
            </>
          )}
        </section>
      )}
    </Kept>
  );
}
