/** Lesson mode: asks a question, hides the rest of the run, and reveals it after a guess. */

import { batch, effect, signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { memoize } from "../run/memoize.ts";
import { noteAt } from "../run/notes.ts";
import { hasFailed, type Run } from "../run/run.ts";
import { isStored, onDeletion } from "../storage.ts";
import { CommandOutput } from "../view/command-output.tsx";
import { rerun, runner, running } from "../view/rerun.ts";
import { RunError } from "../view/run-error.tsx";
import { openTab, scrollToPane } from "../view/side-pane.tsx";
import { covered, run as currentRun, goTo, playing, previousRun, time } from "../view/state.ts";
import { buildCards, type Card } from "./cards.ts";
import { seedOfStudent } from "./homework.ts";
import { type Guesses, loadGuesses, saveGuesses, student } from "./progress.ts";
import { Share } from "./share.tsx";

/** Index of the current card; null outside a lesson. One past the last card shows the results. */
export const cardIndex = signal<number | null>(null);
const guesses = signal<Guesses>({});
onDeletion(() => (guesses.value = {}));

export const cards = (run: Run): Card[] => memoize(run, "cards", () => buildCards(run));

/** A failed run is no lesson: its reader has come from a test or a sweep to find a bug. */
export function offersLesson(run: Run): boolean {
  return !hasFailed(run) && cards(run).length > 0;
}

function startLesson(run: Run, card: number): void {
  guesses.value = loadGuesses(run.lab.name);
  previousRun.value = null;
  showCard(run, card);
}

export function toggleLesson(): void {
  const run = currentRun.value;
  if (cardIndex.value !== null) endLesson();
  else if (run !== null && offersLesson(run)) startLesson(run, 0);
}

/** Offers the lab's next question. An earlier one would stand beneath the note that answers it. */
export function AskTheClass({ run }: { run: Run }) {
  if (!offersLesson(run)) return null;
  const questions = cards(run).filter(({ question }) => question !== null);
  const shownNote = noteAt(run, time.value)?.fact.text;
  const card = questions.find(({ to, note }) => to > time.value && note !== shownNote);
  if (card === undefined) return null;
  return (
    <section class="ask" aria-label="A question for the class">
      <h2>Ask the class</h2>
      <button type="button" class="quiet" onClick={() => startLesson(run, cards(run).indexOf(card))}>
        {card.question}
      </button>
    </section>
  );
}

export function endLesson(): void {
  batch(() => {
    cardIndex.value = null;
    covered.value = false;
  });
}

/** Leave the lesson when another run is shown. */
effect(() => {
  currentRun.value;
  if (cardIndex.peek() !== null) endLesson();
});

function showCard(run: Run, next: number): void {
  const card = cards(run)[next];
  batch(() => {
    cardIndex.value = Math.max(0, next);
    playing.value = false;
    openTab.value = "why";
    scrollToPane();
    covered.value = card !== undefined;
    goTo(card === undefined ? run.end : isUnanswered(card, next) ? card.from : card.to);
  });
}

/** The key includes the question, so that stored guesses do not apply to a lab that has changed since. */
const guessKey = (card: Card, index: number) => `${index + 1} ${card.question}`;
const isUnanswered = (card: Card, index: number) =>
  card.question !== null && guesses.value[guessKey(card, index)] === undefined;

/** Records a guess and reveals the answer. An empty guess means that the question was skipped. */
function answer(run: Run, at: number, guess: string): void {
  guesses.value = { ...guesses.value, [guessKey(cards(run)[at], at)]: guess };
  saveGuesses(run.lab.name, guesses.value);
  showCard(run, at);
}

/** Handles the previous and next keys. Returns false if no lesson is active. */
export function navigateLesson(forward: boolean): boolean {
  const [run, at] = [currentRun.value, cardIndex.value];
  if (run === null || at === null) return false;
  const card = cards(run)[at];
  if (forward && card !== undefined && isUnanswered(card, at)) answer(run, at, "");
  else showCard(run, forward ? Math.min(cards(run).length, at + 1) : at - 1);
  return true;
}

export function Lesson({ run }: { run: Run }) {
  const at = cardIndex.value ?? 0;
  const all = cards(run);
  const card = all[at];
  const box = useRef<HTMLElement>(null);
  const open = card !== undefined && isUnanswered(card, at);
  useLayoutEffect(() => {
    // Focus the question, so that screen readers announce it and no choice looks preselected.
    box.current?.querySelector<HTMLElement>("[tabindex]")?.focus({ preventScroll: true });
  }, [at, open]);
  useLayoutEffect(() => {
    document.body.dataset.lesson = open ? "asks" : "tells";
    return () => document.body.removeAttribute("data-lesson");
  }, [open]);
  return (
    <section class="lesson" aria-label="Quiz" ref={box}>
      <h2 class="row">
        <span>{card === undefined ? "The end of the quiz" : `Quiz, ${at + 1} of ${all.length}`}</span>
        <button type="button" onClick={endLesson}>
          Leave
        </button>
        {at > 0 && (
          <button type="button" onClick={() => navigateLesson(false)}>
            Back
          </button>
        )}
        {!open && card !== undefined && (
          <button type="button" class="main" onClick={() => navigateLesson(true)}>
            Go on
          </button>
        )}
      </h2>
      {card === undefined ? <Result run={run} /> : <CardView key={at} run={run} card={card} at={at} />}
      {at === 0 && runner.value !== null && <OwnRun run={run} />}
    </section>
  );
}

function NameField() {
  return (
    <input
      aria-label="Your name"
      placeholder="Your name"
      autocomplete="name"
      value={student.value}
      onInput={({ currentTarget }) => (student.value = currentTarget.value)}
    />
  );
}

/** Runs the lab with a seed derived from the student's name, and begins the lesson again. */
function OwnRun({ run }: { run: Run }) {
  const { name, text, settings, variant } = run.lab;
  const seed = seedOfStudent(student.value);
  const start = async (event: SubmitEvent) => {
    event.preventDefault();
    if (runner.value === null) return;
    await rerun(runner.value, { name, text, seed, set: [...settings], ...(variant === null ? {} : { variant }) });
    if (currentRun.value !== null && currentRun.value !== run) startLesson(currentRun.value, 0);
  };
  if (run.lab.seed === seed) return <p role="status">✓ This is the run of {student.value}.</p>;
  return (
    <form class="student" onSubmit={start}>
      <h2>For homework, your name gives you a run of your own.</h2>
      <div class="row">
        <NameField />
        <button type="submit" disabled={running.value || student.value.trim() === ""}>
          Start my run
        </button>
      </div>
      <div role="alert">
        <RunError />
      </div>
    </form>
  );
}

function CardView({ run, card, at }: { run: Run; card: Card; at: number }) {
  const guess = guesses.value[guessKey(card, at)];
  return (
    <div tabIndex={-1}>
      {card.question !== null && <p class="question">{card.question}</p>}
      {card.question !== null && guess === undefined ? (
        <Choices card={card} choose={(guess) => answer(run, at, guess)} />
      ) : (
        <div aria-live="polite">
          {card.question !== null && <Verdict card={card} guess={guess ?? ""} />}
          {card.note !== "" && <p>{card.note}</p>}
          {card.printedUntil !== null && <CommandOutput run={run} until={card.printedUntil} />}
        </div>
      )}
    </div>
  );
}

function Choices({ card, choose }: { card: Card; choose: (guess: string) => void }) {
  if (card.choices.length === 0) {
    const start = (event: SubmitEvent) => {
      event.preventDefault();
      choose(String(new FormData(event.currentTarget as HTMLFormElement).get("guess")).trim());
    };
    return (
      <form class="choices" onSubmit={start}>
        <input name="guess" aria-label="Your guess" placeholder="Your guess" autocomplete="off" />
        <button type="submit">Show it</button>
      </form>
    );
  }
  return (
    <div class="choices">
      {card.choices.map((choice) => (
        <button type="button" key={choice} onClick={() => choose(choice)}>
          {choice}
        </button>
      ))}
    </div>
  );
}

function Verdict({ card, guess }: { card: Card; guess: string }) {
  if (card.right === null) return guess === "" ? null : <p class="soft">Your guess: {guess}</p>;
  const right = guess === card.right;
  return (
    <p class="verdict">
      {guess !== "" && <span class={right ? "edge" : "bad"}>{right ? "✓ Right: " : `✗ Not ${guess}, but `}</span>}
      <strong>{card.right}</strong>
    </p>
  );
}

function Result({ run }: { run: Run }) {
  const questions = cards(run).flatMap((card, at) =>
    card.question === null
      ? []
      : [{ ...card, question: card.question, guess: guesses.value[guessKey(card, at)] ?? "" }],
  );
  const marked = questions.filter(({ right, guess }) => right !== null && guess !== "");
  const right = marked.filter(({ right, guess }) => guess === right).length;
  const restart = () => {
    guesses.value = {};
    saveGuesses(run.lab.name, {});
    showCard(run, 0);
  };
  return (
    <>
      <p class="question">
        {marked.length === 0 ? "That was the lab." : `${right} of ${marked.length} guesses were right.`}
      </p>
      {!isStored.value && <p>This browser keeps nothing for this page: hand in your answers before you close it.</p>}
      <p class="row student">
        <NameField />
      </p>
      <p class="row">
        <Share run={run} answers={questions} />
        <button type="button" onClick={restart}>
          Begin again
        </button>
      </p>
    </>
  );
}
