/** The states of the two tasks on a given scenario: to find a seed, and to write an invariant. */

import { batch, signal } from "@preact/signals";
import type { Attacks } from "./attacks.ts";
import type { InvariantSweep, SeedRun } from "./protocol.ts";

export class SeedTrials {
  /** The runs of this visit, the latest first. */
  readonly runs = signal<readonly SeedRun[]>([]);
  /** A seed was run twice, one has kept the invariants, and one has broken them. */
  readonly reached = signal<readonly boolean[]>([false, false, false]);

  constructor(private readonly attacks: Attacks) {}

  run(seed: number): Promise<void> {
    return this.attacks.perform(async () => {
      const { run, recipe, playback } = await this.attacks.ask("seed", seed);
      batch(() => {
        this.runs.value = [run, ...this.runs.peek()];
        this.attacks.recipe.value = recipe;
        if (playback !== null) this.attacks.show(playback, true);
      });
      this.attacks.keepDraft({ seeds: [...this.seeds(), seed] });
      await this.mark();
    });
  }

  /** Ticks what the seeds of all visits have shown. */
  async mark(): Promise<void> {
    const seeds = this.seeds();
    if (seeds.length > 0) this.reached.value = await this.attacks.mark({ seeds });
  }

  private seeds(): number[] {
    const { first_seed: first = 0, last_seed: last = 0 } = this.attacks.numbers;
    const stored = [this.attacks.draft<{ seeds: number[] }>().seeds ?? []].flat();
    return stored.filter((seed) => Number.isInteger(seed) && first <= seed && seed <= last);
  }
}

export class InvariantTrials {
  readonly text;
  readonly sweep = signal<InvariantSweep | null>(null);
  /** Some seed breaks the invariant, and none does after the repair. */
  readonly reached = signal<readonly boolean[]>([false, false]);

  constructor(
    private readonly attacks: Attacks,
    firstText: string,
  ) {
    this.text = signal(String(attacks.draft<{ invariant: string }>().invariant ?? firstText));
  }

  edit(invariant: string): void {
    this.text.value = invariant;
    this.attacks.keepDraft({ invariant });
  }

  run(): Promise<void> {
    const invariant = this.text.peek();
    batch(() => {
      this.sweep.value = null;
      this.reached.value = [false, false];
      this.attacks.stop.value = null;
    });

    return this.attacks.perform(async () => {
      const { sweep, recipe, playback } = await this.attacks.ask("sweep", invariant);
      batch(() => {
        this.sweep.value = sweep;
        this.attacks.recipe.value = recipe;
        if (playback !== null) this.attacks.show(playback, true);
      });
      this.reached.value = await this.attacks.mark({ invariant });
    });
  }
}
