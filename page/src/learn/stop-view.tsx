/** The tab Watch: a stop of a lesson, or of any other run. */

import { label } from "../labels.ts";
import type { Run } from "../run/run.ts";
import { chapterOf } from "./chapter.ts";
import { canLoad, course } from "./course.ts";
import { Dots, NextButton, Panel, Sign } from "./frame.tsx";
import { MovingScene } from "./moving-scene.tsx";
import { choose, goBack, goForward, goToStop, nextOf, replay, stopIndex } from "./navigation.ts";
import { Operator } from "./operator.tsx";
import { type Question, questionOf, stopsOf, tellsOfLoss } from "./stops.ts";
import { openTab, tabsOf } from "./tabs.ts";
import { workOf } from "./work.ts";

export function StopView({ run }: { run: Run }) {
  const index = stopIndex.value;
  const { at, headline, note, hidden, drawn, metric, challenge } = stopsOf(run)[index];
  const question = questionOf(run);

  const foot = (
    <div class="choices-row">
      {question?.stop === index && <Answers run={run} question={question} />}
      {challenge !== null && tabsOf(chapterOf(run.lab)).includes("check") && (
        <button type="button" class="main" onClick={() => openTab("check")}>
          {label("check.start")}
        </button>
      )}
    </div>
  );
  return (
    <Panel {...{ headline, note, foot }} isBad={tellsOfLoss(run, index)} footer={<Pager run={run} index={index} />}>
      {metric === null ? (
        <MovingScene {...{ run, at, hidden, drawn }} />
      ) : (
        <Operator run={run} metric={metric} until={at} />
      )}
    </Panel>
  );
}

function Answers({ run, question }: { run: Run; question: Question }) {
  const seen = workOf(chapterOf(run.lab)).answers;
  const answers = question.answers.filter(({ variant }) => canLoad({ ...run.lab, variant }));
  if (answers.length === 0) return <p class="soft">{label("course.no_answers")}</p>;

  return (
    <>
      {answers.map((answer) => (
        <button
          type="button"
          key={answer.variant}
          class="main"
          data-variant={answer.variant}
          onClick={() => choose(run, answer)}
        >
          {answer.text}
          {seen.includes(answer.variant) && <span title={label("course.seen")}> ✓</span>}
        </button>
      ))}
    </>
  );
}

function Pager({ run, index }: { run: Run; index: number }) {
  const next = nextOf(run, index);
  // The answers are the way on. Only a remote, which has no other button, takes the first.
  const isQuestion = questionOf(run)?.stop === index && next !== null;

  return (
    <>
      <div>
        <button type="button" class="quiet" disabled={index === 0 && course.value.length < 2} onClick={goBack}>
          ← {label("course.back")}
        </button>
        <button type="button" class="quiet replay" onClick={replay}>
          <Sign text="↻ " />
          {label("course.again")}
        </button>
      </div>
      <Dots
        headlines={stopsOf(run).map(({ headline }) => headline)}
        index={index}
        onChoose={(dot) => goToStop(run, dot)}
      />
      <div>
        {isQuestion ? (
          <span class="choose">{label("course.choose")}</span>
        ) : (
          <NextButton next={next && { ...next, go: goForward }} />
        )}
      </div>
    </>
  );
}
