/** The detailed view of a run: fills the slots of the screen. */

import { LessonViewButton } from "../learn/entrance.tsx";
import { openFreePlay } from "../learn/tabs.ts";
import { cardIndex, offersLesson, toggleLesson } from "../lesson/lesson.tsx";
import { Share } from "../lesson/share.tsx";
import { FREE_PLAY, isSession } from "../play/session.ts";
import { formatCount } from "../run/format.ts";
import { nodesOf } from "../run/kafka.ts";
import { hasFailed, type Run } from "../run/run.ts";
import { VerdictButton } from "./findings.tsx";
import { ManualLink } from "./manual-link.tsx";
import { runner } from "./rerun.ts";
import { RunList, runList } from "./run-list.tsx";
import { save } from "./save.ts";
import { savePage } from "./saved-page.ts";
import { Screen } from "./screen.tsx";
import { RunSentence } from "./sentence.tsx";
import { SharedRunStatus } from "./shared-run.tsx";
import { showTab } from "./side-pane.tsx";
import { Stage } from "./stage.tsx";
import { currentSubject, previousRun, run } from "./state.ts";
import { exportSvg } from "./svg.ts";
import { tabsOf } from "./tabs.tsx";
import { Timeline } from "./timeline.tsx";
import { WhatIfBanner } from "./what-if-banner.tsx";
import { offersWhatIf } from "./what-if-file.tsx";

export function App() {
  const [current, subject] = [run.value, currentSubject.value];
  if (current === null) return null;
  return (
    <Screen
      title={current.lab.title}
      heading={runList.value.length < 2 ? undefined : <RunList />}
      tools={<Tools run={current} />}
      banner={
        <>
          <SharedRunStatus />
          <WhatIfBanner run={current} />
          {current.lab.name.startsWith(FREE_PLAY) && <Losses run={current} />}
        </>
      }
      sentence={(previousRun.value === null || subject === null) && <RunSentence run={current} subject={subject} />}
      stage={<Stage run={current} />}
      isPaneFirst={hasFailed(current)}
      tabs={tabsOf(current)}
      timeline={subject !== null && <Timeline run={current} subject={subject} />}
      footer={<Footer run={current} />}
    />
  );
}

/** The sentence below is about one partition or group, and a player may be looking at another. */
function Losses({ run }: { run: Run }) {
  const { lost = 0, acknowledged = 0 } = run.film.results?.ledger ?? {};
  if (lost === 0) return null;
  return (
    <p class="sent strong bad">
      This session has lost {formatCount(lost)} of {formatCount(acknowledged)} acknowledged messages.
    </p>
  );
}

function Tools({ run }: { run: Run }) {
  return (
    <>
      {!isSession(run) && <VerdictButton run={run} />}
      <ManualLink />
      {run.film.kafka !== undefined && <span>{nodesOf(run)}</span>}
      <span class="soft desktop-only">seed {run.lab.seed}</span>
      <LessonViewButton run={run} />
      {offersWhatIf() && (
        <button type="button" class="main" onClick={() => showTab("what-if")}>
          Break something
        </button>
      )}
      {runner.value !== null && (
        <button type="button" onClick={() => openFreePlay()}>
          Free play
        </button>
      )}
      {offersLesson(run) && (
        <button type="button" aria-pressed={cardIndex.value !== null} onClick={toggleLesson}>
          Ask the class
        </button>
      )}
    </>
  );
}

function Footer({ run }: { run: Run }) {
  return (
    <>
      <button type="button" onClick={() => savePage(run)}>
        Save the page
      </button>
      <button type="button" onClick={() => savePicture(run)}>
        Save the picture
      </button>
      <Share run={run} />
      <code class="reproduce" title={run.reproduce}>
        {run.reproduce}
      </code>
      {run.digest !== "" && (
        <span>
          digest <code>{run.digest}</code>
        </span>
      )}
    </>
  );
}

function savePicture(run: Run): void {
  const picture = document.querySelector<SVGSVGElement>(".picture > svg");
  const pattern = document.querySelector<SVGElement>("#hatching");
  const sentence = document.querySelector(".summary")?.textContent ?? "";
  if (picture === null || pattern === null) return;
  save(`${run.lab.name}.svg`, "image/svg+xml", exportSvg(picture, pattern, sentence));
}
