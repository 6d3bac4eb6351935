/** Opens a Check with a form, and chooses its view. */

import type { VNode } from "preact";
import type { ReadyPlace } from "../learn/tabs.ts";
import { program, solutionState } from "../learn/work.ts";
import type { Runner } from "../runner/runner.ts";
import { Attacks } from "./attacks.ts";
import { DesignView } from "./design-view.tsx";
import { Designs } from "./designs.ts";
import { InvariantView, SeedView } from "./trial-views.tsx";
import { InvariantTrials, SeedTrials } from "./trials.ts";

const views = new WeakMap<Attacks, () => VNode>();

export function FormView({ attacks }: { attacks: Attacks }) {
  return views.get(attacks)?.() ?? null;
}

/** Asks the simulator for the task and its first picture. The result puts the Check on the screen. */
export async function prepareForm(simulator: Runner, place: ReadyPlace): Promise<() => void> {
  const attacks = new Attacks(simulator, place);
  const task = await attacks.ask("task", null);
  attacks.numbers = task;

  const designs = task.requirements && new Designs(attacks, task.requirements);
  const draft = place.chapter.check?.draft ?? null;
  let markDraft = async () => {};
  if (designs !== undefined) {
    markDraft = () => designs.markIfComplete();
    views.set(attacks, () => <DesignView {...{ attacks, designs }} />);
  } else if (draft === null) {
    const trials = new SeedTrials(attacks);
    markDraft = () => trials.mark();
    views.set(attacks, () => <SeedView {...{ attacks, trials }} />);
  } else {
    const trials = new InvariantTrials(attacks, draft);
    views.set(attacks, () => <InvariantView {...{ attacks, trials }} />);
  }

  const picture = task.playback ?? (await designs?.draw());
  if (picture === undefined) throw new Error("The simulator has sent no picture.");
  return () => {
    program.value = picture.run.film.program ?? "";
    attacks.show(picture, false);
    if (solutionState(place.chapter) === "solved") return;

    // The student may also have left before the last mark of an earlier visit had come.
    attacks.perform(async () => {
      await attacks.testOtherEditions();
      await markDraft();
    });
  };
}
