/** Two runs side by side, each with its sentence and its cluster at the shared playhead, and their comparison. */

import type { Run } from "../run/run.ts";
import { type Subject, subjectKey, subjectsOf } from "../run/subject.ts";
import { changesOf, labelOf } from "../scenario/changes.ts";
import { RunSentence } from "./sentence.tsx";
import { RunStage } from "./stage.tsx";
import { previousRun } from "./state.ts";

export function Compare({ run, subject }: { run: Run; subject: Subject }) {
  const before = previousRun.value;
  if (before === null) return null;
  const same = subjectsOf(before).find((other) => subjectKey(before, other) === subjectKey(run, subject));
  return (
    <div class="side-by-side">
      <Side name="The run before" title="Before" run={before} other={run} subject={same} />
      <Side name="The new run" title="Now" run={run} other={before} subject={subject} />
    </div>
  );
}

interface SideProps {
  readonly name: string;
  readonly title: string;
  readonly run: Run;
  readonly other: Run;
  /** Absent if this run lacks the partition or group that is shown for the other. */
  readonly subject: Subject | undefined;
}

function Side({ name, title, run, other, subject }: SideProps) {
  const label = labelOf(run, other);
  return (
    <section aria-label={name}>
      <h2 title={label}>{label === "" ? title : `${title}: ${label}`}</h2>
      {subject !== undefined && <RunSentence run={run} subject={subject} small />}
      <div class="side-by-side-stage">
        <RunStage run={run} />
      </div>
    </section>
  );
}

/** Returns the simulator's comparison, unless it is with another run than the one on the screen. */
export function comparisonOf(run: Run): Run["film"]["what_if"] {
  const before = previousRun.value;
  const comparison = run.film.what_if;
  const applies = before === null ? changesOf(run).length > 0 : before.digest === comparison?.original_digest;
  return applies ? comparison : undefined;
}

/** The table that `--what-if` prints. */
export function ComparisonTable({ run }: { run: Run }) {
  const comparison = comparisonOf(run);
  if (comparison === undefined) return null;
  return (
    <table class="comparison" aria-label="Comparison">
      <thead>
        <tr>
          <td />
          <th scope="col">Before</th>
          <th scope="col">Now</th>
        </tr>
      </thead>
      <tbody>
        {comparison.rows.map(({ name, original, what_if }) => (
          <tr key={name} class={original === what_if ? undefined : "strong"}>
            <th scope="row">{name}</th>
            <td>{original}</td>
            <td>{what_if}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
