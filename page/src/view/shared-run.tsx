/** Runs that somebody else has sent, as a file or as a link. */

import { readSavedRun } from "../lesson/homework.ts";
import { readFile } from "./read-file.ts";
import { rerun, runError, runner, sharedRun, substitute } from "./rerun.ts";
import { run } from "./state.ts";

export function OpenFile() {
  return (
    <label class="file-button">
      Open a saved run, or a file of your own
      <input
        type="file"
        accept=".json,.jsonc"
        class="visually-hidden"
        onChange={({ currentTarget }) => {
          const file = currentTarget.files?.[0];
          currentTarget.value = "";
          if (file !== undefined) openFile(file);
        }}
      />
    </label>
  );
}

async function openFile(file: File): Promise<void> {
  const read = await readFile(file);
  if ("error" in read) {
    runError.value = { kind: "refused", error: { text: read.error, shown: read.error } };
    return;
  }

  const { name, text, seed, digest, isKafka, options } = readSavedRun(file.name, read.text.replaceAll("\r\n", "\n"));
  const simulator = runner.peek();
  const opened = simulator === null ? null : await rerun(simulator, { name, text, seed, ...options });
  if (opened === null) return;

  if (isKafka)
    substitute.value = { run: opened, reason: "The file is a run on Apache Kafka, which this page cannot run." };
  else if (digest !== null) sharedRun.value = { run: opened, same: digest === opened.digest };
}

/** Says whether this is the run of a link, with the digest that its sender saw. */
export function SharedRunStatus() {
  const shared = sharedRun.value;
  if (substitute.value?.run === run.value) {
    return (
      <p class="sent strong bad" role="alert">
        {substitute.value.reason} This is another run.
      </p>
    );
  }
  if (shared === null || shared.run !== run.value) return null;
  return shared.same ? (
    <p class="sent" role="status">
      ✓ This is the run that was sent: the digest is the same.
    </p>
  ) : (
    <p class="sent strong bad" role="status">
      ✗ This is another run than the one that was sent: the digest differs. Was it made with another version?
    </p>
  );
}
