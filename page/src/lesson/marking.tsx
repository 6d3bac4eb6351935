/** The teacher's side of homework: opens a file, finds or simulates its run, and works out the marks. */

import { batch, signal } from "@preact/signals";
import { readFilmText } from "../film/read.ts";
import type { Lab, Run } from "../run/run.ts";
import { scenarioOf } from "../scenario/scenario.ts";
import { rerun, runError, runner } from "../view/rerun.ts";
import { RunError } from "../view/run-error.tsx";
import { runList } from "../view/run-list.tsx";
import { showTab } from "../view/side-pane.tsx";
import { previousRun, run, show } from "../view/state.ts";
import { type Homework, type Mark, markHomework, readHomework, seedOfStudent } from "./homework.ts";
import { cards } from "./lesson.tsx";

interface Marking {
  readonly file: string;
  readonly work: Homework;
  /** Null if the page has no recording of the run and cannot simulate it. */
  readonly run: Run | null;
  /** How the file's scenario compares with the page's lab of the same name. */
  readonly lab: "same" | "changed" | "unknown";
}

/** The homework that was opened last. */
export const marking = signal<Marking | null>(null);

/** Shows the run of a scenario file, and its marks if it is homework or cannot be run here. */
export async function openFile(file: File): Promise<void> {
  const work = readHomework(file.name, await file.text());
  const simulator = work.isKafka ? null : runner.peek();
  const scenario = canonical({ text: work.text, variant: null, settings: [] });
  const recorded = runList
    .peek()
    .filter(({ name, isScenario }) => name === work.name && !isScenario)
    .map(({ text }) => readFilmText(text))
    .filter(({ film }) => (film.kafka !== undefined) === work.isKafka);
  let found = recorded.find(({ lab }) => lab.seed === work.seed && canonical(lab) === scenario) ?? null;
  if (found !== null) {
    show(found);
  } else if (simulator !== null) {
    const before = run.peek();
    await rerun(simulator, { name: work.name, text: work.text, seed: work.seed, set: [] });
    if (runError.peek() === null && run.peek() !== before) found = run.peek();
  }
  if (work.digest === null && found !== null) return;
  const builtIn = ((await simulator?.scenarios()) ?? []).filter(({ name }) => name === work.name);
  const labs = [
    ...recorded.map(({ lab }) => lab),
    ...builtIn.map(({ text }) => ({ text, variant: null, settings: [] })),
  ];
  const lab = labs.length === 0 ? "unknown" : labs.some((lab) => canonical(lab) === scenario) ? "same" : "changed";
  batch(() => {
    previousRun.value = null;
    marking.value = { file: file.name, work, run: found, lab };
    showTab("homework");
  });
}

/** Returns a text that is equal for scenarios that differ only in comments and layout. */
function canonical(lab: Pick<Lab, "text" | "variant" | "settings">): string {
  try {
    return JSON.stringify(scenarioOf(lab));
  } catch {
    // The simulator reports what is wrong with it.
    return lab.text;
  }
}

export function FileButton({ label }: { label: string }) {
  return (
    <label class="file-button">
      {label}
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

export function Marks({ marking }: { marking: Marking }) {
  const { file, work, run } = marking;
  return (
    <div class="stack marks" role="status">
      <h2>{work.student === null ? file : `${work.student}, ${file}`}</h2>
      {run === null ? <NotMarked work={work} /> : <Marked marking={marking} run={run} />}
    </div>
  );
}

function NotMarked({ work }: { work: Homework }) {
  if (work.isKafka) {
    return (
      <p class="bad">
        Not marked: this page has no recording of this run, and cannot run Apache Kafka. Add <code>--html FILE</code> to
        the command in the file's first line, and mark it in that page.
      </p>
    );
  }
  return runner.value === null ? (
    <p class="bad">
      Not marked: this page has no recording of this run, and no simulator. Open the file in <code>highwater ui</code>.
    </p>
  ) : (
    <>
      <p class="bad">Not marked: the file does not run.</p>
      <RunError />
    </>
  );
}

function Marked({ marking: { work, lab }, run }: { marking: Marking; run: Run }) {
  const { marks, unmatched } = markHomework(cards(run), work.answers);
  const closed = marks.filter(({ right }) => right !== null);
  const right = closed.filter(({ guess, right }) => guess === right).length;
  return (
    <>
      {closed.length > 0 && work.answers.length > 0 && (
        <p class="score">
          {right} of {closed.length} right
        </p>
      )}
      <ul class="checks">
        {work.digest !== null && <DigestCheck same={work.digest === run.digest} />}
        {lab === "same" && <li>✓ The scenario is the lab {work.name}, unchanged.</li>}
        {lab === "changed" && (
          <li class="bad">
            ✗ The scenario differs from the lab {work.name}, so its questions and answers may differ too.
          </li>
        )}
        {lab === "unknown" && <li>This page has no lab {work.name}: the questions come from the file's scenario.</li>}
        {work.student !== null && work.seed === seedOfStudent(work.student) ? (
          <li>✓ Seed {work.seed} belongs to this name.</li>
        ) : (
          <li>Seed {work.seed} is not derived from a name: others may have the same digest.</li>
        )}
      </ul>
      {work.answers.length > 0 && (
        <ol>
          {marks.map((mark, index) => (
            <li key={index}>
              {mark.question} <Verdict {...mark} />
            </li>
          ))}
        </ol>
      )}
      {unmatched.map((line, index) => (
        <p key={index} class="soft">
          Not a question of this run: {line}
        </p>
      ))}
    </>
  );
}

function DigestCheck({ same }: { same: boolean }) {
  return same ? (
    <li>✓ This is the run that was handed in: the digest is the same.</li>
  ) : (
    <li class="bad">
      ✗ This is another run than the one that was handed in: the digest differs. The file was changed, or made by
      another version.
    </li>
  );
}

function Verdict({ guess, right }: Mark) {
  if (guess === "") return <strong class="soft">no answer</strong>;
  if (right === null)
    return (
      <span>
        <strong>{guess}</strong> <span class="soft">(free text, not marked)</span>
      </span>
    );
  return guess === right ? (
    <strong class="edge">✓ {guess}</strong>
  ) : (
    <strong class="bad">
      ✗ {guess}, it is {right}
    </strong>
  );
}
