/** Opens homework: reruns its scenario and shows whether the digest matches. */

import { signal } from "@preact/signals";
import { type Homework, readHomework } from "../lesson/homework.ts";
import type { Runner } from "../runner/runner.ts";
import { runShared, sharedRun } from "./rerun.ts";
import { run } from "./state.ts";

/** The answers in the file that was opened last, and the digest of the run that they belong to. */
const opened = signal<{ readonly work: Homework; readonly digest: string } | null>(null);

export function OpenFile({ simulator }: { simulator: Runner }) {
  const open = async (file: File) => {
    const homework = readHomework(file.name, await file.text());
    await runShared(simulator, { ...homework, set: [] }, homework.digest);
    opened.value = { work: homework, digest: run.value?.digest ?? "" };
  };
  return (
    <label class="file">
      Open homework, or a file of your own
      <input
        type="file"
        accept=".json,.jsonc"
        onChange={({ currentTarget }) => {
          const file = currentTarget.files?.[0];
          currentTarget.value = "";
          if (file !== undefined) open(file);
        }}
      />
    </label>
  );
}

export function SharedRunStatus() {
  const shared = sharedRun.value;
  if (shared === null || shared.run !== run.value) return null;
  const answers = opened.value?.digest === run.value?.digest ? (opened.value?.work.answers ?? []) : [];
  return (
    <div class="sent" role="status">
      <p>
        {shared.same ? (
          <>✓ This is the run that was handed in: the digest is the same.</>
        ) : (
          <strong class="bad">
            ✗ This is another run than the one that was handed in: the digest is another one. Was it made with another
            version, or changed since?
          </strong>
        )}
      </p>
      {answers.length > 0 && (
        <ol>
          {answers.map((answer) => (
            <li key={answer}>{answer}</li>
          ))}
        </ol>
      )}
    </div>
  );
}
