/** Buttons that share a run as a file or as a link. */

import { signal } from "@preact/signals";
import { finished } from "../play/session.ts";
import type { Run } from "../run/run.ts";
import { save } from "../view/save.ts";
import { link } from "../view/state.ts";
import { type Answer, writeHomework } from "./homework.ts";
import { student } from "./progress.ts";

const copied = signal("");

export function Share({ run, answers = [] }: { run: Run; answers?: readonly Answer[] }) {
  const urlOf = ({ digest }: Run) => `${location.href.replace(/#.*/, "")}#${link.value}&digest=${digest}`;
  const saveFile = async () => {
    const whole = await finished(run);
    if (whole === null) return;
    const { file, text } = writeHomework(whole, answers, answers.length === 0 ? "" : student.value);
    save(file, "application/json", text);
  };
  const copyLink = async () => {
    const whole = await finished(run);
    if (whole === null) return;
    const url = urlOf(whole);
    navigator.clipboard.writeText(url).then(
      () => (copied.value = url),
      // Some browsers deny clipboard access to file: URLs.
      () => prompt("Copy this link:", url),
    );
  };
  // The link changes with the playhead, so reading it renders this at every seek.
  const isCopied = copied.value !== "" && copied.value === urlOf(run);
  return (
    <span class="row">
      <button type="button" onClick={saveFile}>
        {answers.length === 0 ? "Save the run" : "Hand it in as a file"}
      </button>{" "}
      <button type="button" onClick={copyLink}>
        Copy a link
      </button>{" "}
      <span aria-live="polite">{isCopied ? "Copied." : ""}</span>
    </span>
  );
}
