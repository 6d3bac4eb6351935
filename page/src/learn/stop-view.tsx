/** A stop of a lesson, or of any small run. */

import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { runner } from "../view/rerun.ts";
import { startBreak } from "./break.ts";
import { canLoad, course } from "./course.ts";
import { Flights } from "./flights.tsx";
import { Frame } from "./frame.tsx";
import { layoutOf } from "./layout.ts";
import { shownChange } from "./motion.ts";
import {
  choose,
  done,
  goBack,
  goForward,
  goToStop,
  nextOf,
  progressKey,
  replay,
  showDetails,
  stopIndex,
} from "./navigation.ts";
import { Operator } from "./operator.tsx";
import { pictureAt } from "./picture.ts";
import { type Controls, Scene } from "./scene.tsx";
import { type Question, questionOf, stopsOf, tellsOfLoss } from "./stops.ts";

export function StopView({ run }: { run: Run }) {
  const stops = stopsOf(run);
  const index = stopIndex.value;
  const { at, headline, note, hidden, metric, challenge } = stops[index];
  const question = questionOf(run);

  const tools = (
    <>
      <button type="button" onClick={showDetails}>
        Details
      </button>
      <button type="button" onClick={() => startBreak(run, index)}>
        Break
      </button>
    </>
  );
  const choices =
    question?.stop === index ? (
      <Answers run={run} question={question} />
    ) : (
      challenge !== null && (
        <button type="button" class="main" onClick={() => startBreak(run, index)}>
          {runner.value === null ? "How do I start?" : "Start the challenge"}
        </button>
      )
    );

  return (
    <Frame
      {...{ lesson: run.lab, headline, note, tools, choices }}
      isBad={tellsOfLoss(run, index)}
      footer={<Pager run={run} index={index} />}
    >
      {metric === null ? (
        <MovingScene run={run} at={at} hidden={hidden} />
      ) : (
        <Operator run={run} metric={metric} until={at} />
      )}
    </Frame>
  );
}

interface MovingSceneProps {
  readonly run: Run;
  /** The time that is shown while nothing moves. */
  readonly at: Micros;
  readonly hidden: readonly string[];
  readonly controls?: Controls;
}

/** Only the flights are drawn anew for each frame. The scene is drawn when its picture changes. */
export function MovingScene({ run, at, hidden, controls }: MovingSceneProps) {
  const picture = pictureAt(run, shownChange.value ?? at);
  return (
    <Scene
      picture={picture}
      isMoving={shownChange.value !== null}
      layout={layoutOf(run)}
      hidden={hidden}
      controls={controls}
    >
      <Flights />
    </Scene>
  );
}

function Answers({ run, question }: { run: Run; question: Question }) {
  return (
    <>
      {question.answers.map((answer) => (
        <button
          type="button"
          key={answer.variant}
          class={canLoad({ ...run.lab, variant: answer.variant }) ? "main" : ""}
          onClick={() => choose(run, answer)}
        >
          {answer.text}
          {done.value.has(progressKey(run.lab.name, answer.variant)) && <span title="seen"> ✓</span>}
        </button>
      ))}
    </>
  );
}

/** More dots than this would not fit a phone. */
const MAX_DOTS = 12;

function Pager({ run, index }: { run: Run; index: number }) {
  const stops = stopsOf(run);
  const next = nextOf(run, index);
  // The answers are the way on. Only a remote, which has no other button, takes the first.
  const isQuestion = questionOf(run)?.stop === index;

  return (
    <>
      <div>
        <button type="button" class="quiet" disabled={index === 0 && course.value.length < 2} onClick={goBack}>
          ← Back
        </button>
        <button type="button" class="quiet replay" onClick={replay}>
          ↻ Again
        </button>
      </div>
      <nav class="dots" aria-label="Stops">
        {stops.length > MAX_DOTS
          ? `${index + 1} of ${stops.length}`
          : stops.map((stop, dot) => (
              <button
                type="button"
                key={dot}
                aria-label={`Stop ${dot + 1}: ${stop.headline}`}
                aria-current={dot === index ? "step" : undefined}
                data-seen={dot <= index}
                onClick={() => goToStop(run, dot)}
              />
            ))}
      </nav>
      <div>
        <button type="button" class="quiet next" disabled={next === null || isQuestion} onClick={goForward}>
          {isQuestion ? "Choose an answer" : `${next?.label ?? "Next"} →`}
        </button>
      </div>
    </>
  );
}
