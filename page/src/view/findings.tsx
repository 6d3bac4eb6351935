/** The verdict of a run, and its findings in the form that every output has: claim, line, what, cause and fix. */

import { cardIndex } from "../lesson/lesson.tsx";
import { formatClock, pluralize } from "../run/format.ts";
import { type Finding, hasFailed, type Run } from "../run/run.ts";
import { subjectKey, subjectsOf } from "../run/subject.ts";
import { Fold } from "./fold.tsx";
import { showTab } from "./side-pane.tsx";
import { covered, follow, goTo, playing, selectSubject } from "./state.ts";

/** Leads to the end of the run, where "Why?" lists all findings. */
export function VerdictButton({ run }: { run: Run }) {
  // The verdict would give away what a class is to guess.
  if (covered.value || cardIndex.value !== null) return null;

  const showAll = () => {
    playing.value = false;
    follow("");
    goTo(run.end);
    showTab("why");
  };
  return (
    <button type="button" class="run-verdict quiet" title={labelOf(run) + textOf(run)} onClick={showAll}>
      <Label run={run} />
      {run.findings.length > 0 && ` ${pluralize(run.findings.length, "finding")}`}
    </button>
  );
}

export function VerdictLine({ run }: { run: Run }) {
  return (
    <p class="verdict-line">
      <Label run={run} />
      {textOf(run)}
    </p>
  );
}

const labelOf = ({ film }: Run) => film.verdict_label ?? film.verdict.toUpperCase();
const textOf = ({ film }: Run) => film.verdict_text ?? ` ${film.results?.summary ?? ""}`;

function Label({ run }: { run: Run }) {
  return <strong class={hasFailed(run) ? "bad" : "edge"}>{labelOf(run)}</strong>;
}

interface FindingsProps {
  readonly run: Run;
  readonly findings: readonly Finding[];
  /** The number of findings, from the first, that are shown in full. The others have one line until a click. */
  readonly open: number;
}

export function Findings({ run, findings, open }: FindingsProps) {
  return (
    <div class="finding-list">
      {findings.map((finding, index) => (
        <article key={run.findings.indexOf(finding)} class="finding" data-severity={finding.severity}>
          <Fold label={<Claim finding={finding} />} folded={index >= open}>
            {() => <Details run={run} finding={finding} />}
          </Fold>
        </article>
      ))}
    </div>
  );
}

function Claim({ finding: { severity, claim } }: { finding: Finding }) {
  return (
    <>
      <strong>{severity}:</strong> {claim}
    </>
  );
}

function Details({ run, finding }: { run: Run; finding: Finding }) {
  const { at, line, check, what, cause, fix, help } = finding;
  const parts = Object.entries({ what, cause, fix: fix?.text, help }).filter(([, text]) => text);

  const show = () => {
    const subject = subjectsOf(run).find((subject) => subjectKey(run, subject) === finding.subject);
    if (subject !== undefined) selectSubject(subject);
    goTo(at);
  };
  return (
    <>
      <p class="soft">
        <button type="button" title="Go to this moment" onClick={show}>
          {formatClock(at)}
        </button>
        {line != null && ` · line ${line}`}
        {check != null && ` · ${check}`}
      </p>
      <dl>
        {parts.map(([name, text]) => (
          <div key={name}>
            <dt>{name}:</dt>
            <dd>
              {text}
              {name === "fix" && fix?.command != null && <code>{fix.command}</code>}
            </dd>
          </div>
        ))}
      </dl>
    </>
  );
}
