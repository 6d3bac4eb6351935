/** Buttons that share a run as a file or as a link. */

import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { finished } from "../play/session.ts";
import type { Run } from "../run/run.ts";
import { isLocalAddress, serverKind } from "../server.ts";
import { save } from "../view/save.ts";
import { savePage } from "../view/saved-page.ts";
import { link } from "../view/state.ts";
import { type Answer, writeQuiz, writeSavedRun } from "./homework.ts";
import { student } from "./progress.ts";

const copied = signal("");

export function Share({ run, answers = [] }: { run: Run; answers?: readonly Answer[] }) {
  const [offersFile, setOffersFile] = useState(false);
  const urlOf = ({ digest }: Run) => `${location.href.replace(/#.*/, "")}#${link.value}&digest=${digest}`;
  const saveFile = async () => {
    const whole = await finished(run);
    if (whole === null) return;
    const { file, text } = answers.length === 0 ? writeSavedRun(whole) : writeQuiz(whole, answers, student.value);
    save(file, "application/json", text);
  };
  const copyLink = async () => {
    const whole = await finished(run);
    if (whole === null) return;
    const url = urlOf(whole);
    setOffersFile(isLocalAddress(location));
    try {
      await navigator.clipboard.writeText(url);
      copied.value = url;
    } catch {
      // A page on plain HTTP has no clipboard, and some browsers deny it to files.
      prompt("Copy this link:", url);
    }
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
      {offersFile && <FileOffer run={run} onClose={() => setOffersFile(false)} />}
    </span>
  );
}

function FileOffer({ run, onClose }: { run: Run; onClose: () => void }) {
  return (
    <span class="row file-offer" role="status">
      <span>
        This link works only {serverKind() === null ? "on this machine" : "in this browser, while highwater ui runs"}. A
        file opens anywhere.
      </span>
      <button type="button" class="main" onClick={() => savePage(run).then(onClose)}>
        Save a file to send
      </button>
      <button type="button" onClick={onClose}>
        Close
      </button>
    </span>
  );
}
