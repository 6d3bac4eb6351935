/** "At full size": the labs that show a chapter's subject with thousands of messages, in Details. */

import { useState } from "preact/hooks";
import { label } from "../labels.ts";
import { Dialog } from "../play/dialog.tsx";
import { type BuiltInScenario, titleOf } from "../runner/runner.ts";
import { runner } from "../view/rerun.ts";
import type { Chapter } from "./chapter.ts";
import { openLab } from "./navigation.ts";

export function FullSize({ chapter }: { chapter: Chapter }) {
  const [labs, setLabs] = useState<readonly BuiltInScenario[] | null>(null);
  const simulator = runner.value;
  if (simulator === null || chapter.labs.length === 0) return null;

  const list = async () => {
    const all = await simulator.scenarios();
    setLabs(chapter.labs.flatMap((name) => all.find((lab) => lab.name === name) ?? []));
  };
  const choose = (name: string) => {
    setLabs(null);
    openLab(name);
  };
  return (
    <>
      <button type="button" class="quiet" aria-haspopup="dialog" onClick={list}>
        {label("course.full_size")}
      </button>
      {labs !== null && (
        <Dialog title={label("course.full_size")} onClose={() => setLabs(null)}>
          <p>{label("course.full_size_note")}</p>
          <div class="dialog-list" lang="en">
            {labs.map((lab) => (
              <button type="button" key={lab.name} onClick={() => choose(lab.name)}>
                {titleOf(lab)}
              </button>
            ))}
          </div>
        </Dialog>
      )}
    </>
  );
}
