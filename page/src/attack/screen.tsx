/** The layout that the Checks with a form share: the picture beside the form, and below them the way through a run. */

import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { label } from "../labels.ts";
import { NextButton, Panel, Prose, Sign } from "../learn/frame.tsx";
import { HandIn } from "../learn/hand-in.tsx";
import { MovingScene } from "../learn/moving-scene.tsx";
import { narrate } from "../learn/narration.ts";
import { afterTab } from "../learn/navigation.ts";
import { solutionState } from "../learn/work.ts";
import { Control } from "../play/controls.tsx";
import { save } from "../view/save.ts";
import type { Attacks, Playback } from "./attacks.ts";
import type { Progress, TerminalRecipe } from "./protocol.ts";

export interface Words {
  readonly headline: string;
  readonly note: string;
  readonly isBad?: boolean;
  readonly isGood?: boolean;
}

interface Props {
  readonly attacks: Attacks;
  /** The result of the last attack, if there is one. */
  readonly result: Words | null;
  /** The fields of the form. */
  readonly children: ComponentChildren;
  readonly submit: { readonly text: string; readonly run: (data: FormData) => void };
  /** Further buttons of the form. */
  readonly buttons?: ComponentChildren;
  /** It stands above the picture. */
  readonly above?: ComponentChildren;
  /** It takes the place of the picture. */
  readonly table?: ComponentChildren;
  readonly ticks?: ComponentChildren;
  readonly drawn?: readonly string[];
}

export function AttackScreen({ attacks, result, children, submit, buttons, above, table, ticks, drawn }: Props) {
  const { chapter } = attacks.place;
  const [showsHint, setShowsHint] = useState(false);
  useEffect(() => () => attacks.cancel(), [attacks]);
  // On a phone, the result is a screen above the button.
  useEffect(() => {
    if (result !== null) scrollTo(0, 0);
  }, [result?.headline, result?.note]);

  const playback = attacks.playback.value;
  if (playback === null || chapter.check === null) return null;

  const stop = attacks.stop.value;
  const progress = attacks.progress.value;
  const isBusy = progress !== null && progress !== "drawing";
  const solution = solutionState(chapter);
  const { show, note, hint } = chapter.check;
  const words = stop === null || stop === 0 ? (result ?? { headline: show, note }) : wordsAt(playback, stop);

  const onSubmit = (event: SubmitEvent) => {
    event.preventDefault();
    setShowsHint(false);
    if (isBusy) attacks.cancel();
    else submit.run(new FormData(event.currentTarget as HTMLFormElement));
  };
  const foot = (
    <>
      {ticks}
      <div class="play-controls">
        {attacks.recipe.value !== null && <Recipe recipe={attacks.recipe.value} />}
        <HandIn chapter={chapter} />
      </div>
    </>
  );
  const footer = (
    <>
      <div>
        {hint !== "" && (
          <button
            type="button"
            class="quiet"
            data-control="hint"
            aria-pressed={showsHint}
            onClick={() => setShowsHint(!showsHint)}
          >
            {label("check.hint")}
          </button>
        )}
      </div>
      <p class="aside" aria-live="polite" data-solution={solution}>
        {showsHint && <Prose text={hint} />}
        {!showsHint && solution === "solved" && <span class="met">{label("attack.solved")}</span>}
        {!showsHint && solution === "outdated" && label("check.outdated")}
      </p>
      <div>
        <NextButton next={afterTab(attacks.place)} isDue={solution === "solved"} />
      </div>
    </>
  );

  return (
    <Panel {...words} {...{ foot, footer }} refusal={attacks.refusal.value}>
      <div class="attack" aria-busy={progress !== null}>
        {above}
        <div class="attack-picture">
          {table ?? <MovingScene run={playback.run} at={playback.stops[stop ?? 0].at} hidden={[]} drawn={drawn} />}
        </div>
        {/* The page's shortcuts must not act on the keys of a field. */}
        <form onSubmit={onSubmit} onKeyDown={(event) => isField(event.target) && event.stopPropagation()}>
          {children}
          <div class="attack-buttons">
            {/* One button does both, so that the focus stays where it is. */}
            <button type="submit" class="main" data-control="attack" formNoValidate={isBusy}>
              {isBusy ? label("attack.cancel") : submit.text}
            </button>
            {buttons}
          </div>
        </form>
        <div class="attack-status">
          {isBusy ? <ProgressBar progress={progress} /> : stop !== null && <Pager {...{ attacks, playback, stop }} />}
        </div>
      </div>
    </Panel>
  );
}

const isField = (target: EventTarget | null) => target instanceof Element && target.matches("input, select, textarea");

function wordsAt({ stops }: Playback, index: number): Words {
  const { at, action, news } = stops[index];
  const count = Math.round((at - stops[index - 1].at) / 1e6);
  const waited = count === 0 ? label("attack.moment_later") : label("attack.later", { count });
  return narrate(news, action ?? (index === stops.length - 1 ? label("attack.end") : waited));
}

function Pager({ attacks, playback, stop }: { attacks: Attacks; playback: Playback; stop: number }) {
  const isLast = stop === playback.stops.length - 1;
  return (
    <>
      <button
        type="button"
        class="quiet"
        data-control="step_back"
        aria-disabled={stop === 0}
        onClick={() => attacks.step(-1)}
      >
        <Sign text="← " />
        {label("course.back")}
      </button>
      <span>{label("course.stop_of", { number: stop + 1, count: playback.stops.length })}</span>
      <button
        type="button"
        class={isLast ? "" : "main"}
        data-control="step"
        data-last={isLast}
        onClick={() => attacks.step(1) || attacks.show(playback, true)}
      >
        {label(isLast ? "course.again" : stop === 0 ? "attack.watch" : "attack.step")}
      </button>
    </>
  );
}

function ProgressBar({ progress }: { progress: Progress | "started" }) {
  const [text, share] =
    progress === "started"
      ? [label("type.working"), undefined]
      : progress.stage === "design"
        ? [label("attack.trying_plans", { count: progress.faults }), progress.share]
        : [label("attack.trying_designs"), progress.failed / progress.of];
  return (
    <label>
      <span role="status">{text}</span> <progress {...(share !== undefined && { value: share })} />
    </label>
  );
}

function Recipe({ recipe: { file, text, commands } }: { recipe: TerminalRecipe }) {
  return (
    <>
      <p class="attack-commands">
        <span>{label("attack.in_terminal")}</span>
        <code>{commands.join("\n")}</code>
      </p>
      <Control
        name="save_scenario"
        text={label("attack.save", { file })}
        onClick={() => save(file, "application/json", text)}
      />
    </>
  );
}

export function Ticks({ texts, reached }: { texts: readonly string[]; reached: readonly boolean[] }) {
  return (
    <ul
      class="ticks"
      aria-label={label("check.conditions")}
      aria-live="polite"
      data-solved={texts.every((_, index) => reached[index])}
    >
      {texts.map((text, index) => {
        const state = reached[index] ? "reached" : "open";
        return (
          <li key={text} data-tick={state}>
            <Sign text={`${reached[index] ? "✓" : "○"} ${text}`} />
            <span class="visually-hidden">{label(`check.tick.${state}`, { condition: text })}</span>
          </li>
        );
      })}
    </ul>
  );
}
