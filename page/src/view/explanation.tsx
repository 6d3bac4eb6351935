/** Explains the state at the playhead: the lab's note, the chain of causes, and what clients wait for. */

import type { Outage } from "../film/story.ts";
import { describeChange } from "../film/story.ts";
import { ProgramCauses } from "../program/why.tsx";
import { type Chain, causeChain, noteAt, outagesAt } from "../run/causes.ts";
import { formatClock } from "../run/format.ts";
import type { Run } from "../run/run.ts";
import { type Subject, storyOf } from "../run/subject.ts";
import { CommandOutput } from "./command-output.tsx";
import { Fold } from "./fold.tsx";
import { Kept } from "./kept.tsx";
import { SkippedCheckers } from "./skipped-checkers.tsx";
import { goTo, time } from "./state.ts";

const MAX_OUTAGES = 3;

export function Explanation({ run, subject }: { run: Run; subject: Subject }) {
  const lane = storyOf(run, subject)?.lane;
  if (lane !== undefined) return <ProgramCauses lane={lane} />;
  const note = noteAt(run, time.value);
  const chain = causeChain(run, subject, time.value);
  const outages = outagesAt(run, time.value);
  const text = note?.fact.text ?? run.lab.about;
  const summary = run.film.results?.summary;
  // An unmet expectation opens at its harm, which may be long before the end.
  const isAboutCheck = Boolean(run.film.focus?.unmet || run.film.focus?.harms.includes("invariant"));
  const isAtHarm = isAboutCheck && time.value === storyOf(run, subject)?.opening;
  // The headline has room only for the beginning of a long reason.
  const failure = isAtHarm || time.value >= run.end ? run.why : null;
  // The pane has room for about one long section, so the others are folded.
  const isFolded = chain !== null && chain.links.length > 1 && run.film.focus === undefined;
  return (
    <div class="explanation">
      <Kept>
        {failure !== null && (
          <section aria-label="Failure">
            <h2>Why did the run fail?</h2>
            <p>{failure}</p>
            <p>{run.film.proof?.text}</p>
          </section>
        )}
      </Kept>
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
      <CommandOutput run={run} folded={chain !== null || outages.length > 0} />
      <Kept>{chain !== null && <Causes run={run} chain={chain} />}</Kept>
      <Kept>
        {outages.length > 0 && (
          <section class="outages" aria-label="Outages">
            {outages.slice(0, MAX_OUTAGES).map((outage, index) => (
              <OutageCauses key={index} outage={outage} folded={isFolded || index > 0} />
            ))}
            {outages.length > MAX_OUTAGES && <p class="soft">And {outages.length - MAX_OUTAGES} more.</p>}
          </section>
        )}
      </Kept>
      <Kept>{summary !== undefined && time.value >= run.end && <p>In all: {summary}.</p>}</Kept>
      <Kept>{time.value >= run.end && <SkippedCheckers run={run} />}</Kept>
      <Kept>
        {chain === null && outages.length === 0 && (
          <p class="soft">The arrow keys go from one decisive moment to the next.</p>
        )}
      </Kept>
    </div>
  );
}

function Causes({ run, chain }: { run: Run; chain: Chain }) {
  const isLikely = chain.links.length > 1 && chain.proof === undefined;
  return (
    <section aria-label="Why">
      <h2>{isLikely ? `${chain.title} Likely:` : chain.title}</h2>
      <ol class="chain">
        {chain.links.map(({ at, word, when, fact, further }, index) => (
          <li key={index} class={further && index > 1 ? "further" : undefined}>
            <button
              type="button"
              title={fact === undefined ? undefined : run.facts[fact].text}
              onClick={() => goTo(at)}
            >
              <strong>{word}</strong>
              <span>{when}</span>
            </button>
          </li>
        ))}
      </ol>
      {chain.proof !== undefined && <p class="soft">{chain.proof}</p>}
    </section>
  );
}

function OutageCauses({ outage: { summary, causes, remedy, tried }, folded }: { outage: Outage; folded: boolean }) {
  const changes = tried ?? (remedy === null ? [] : [{ text: remedy, helps: true }]);
  if (causes.length === 0 && changes.length === 0) return <p>Outage: {summary}</p>;
  return (
    <Fold label={`Outage: ${summary}`} folded={folded}>
      {() => (
        <>
          <ul class="soft">
            {causes.map((cause, index) => (
              <li key={index}>{cause}</li>
            ))}
          </ul>
          {changes.map((change) => (
            <p key={change.text}>
              {change.helps ? "Remedy" : "Tried"}: {describeChange(change)}.
            </p>
          ))}
        </>
      )}
    </Fold>
  );
}
