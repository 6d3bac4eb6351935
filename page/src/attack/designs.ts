/** The state of a design task: a design for each requirement, and what the last attack has found. */

import { batch, signal } from "@preact/signals";
import type { Attacks, Playback } from "./attacks.ts";
import type { Design, DesignAnswer, DesignResult, Requirement } from "./protocol.ts";

/** apps/attack has the same number. */
export const MAX_RACKS = 3;
export const ACKS: readonly Design["acks"][] = ["0", "1", "all"];

const FIRST_DESIGN: Design = { brokers: 1, racks: 1, replicas: 1, min_isr: 1, acks: "1", unclean: false };

interface Draft {
  readonly part: number;
  readonly designs: readonly Design[];
  /** For each requirement, the answer that has solved it. */
  readonly solved: readonly (DesignAnswer | null)[];
}

export class Designs {
  readonly draft;
  readonly result = signal<DesignResult | null>(null);
  /** The present design at work, without faults. */
  private picture: Playback | null = null;

  constructor(
    private readonly attacks: Attacks,
    readonly requirements: readonly Requirement[],
  ) {
    const { part, designs, solved } = attacks.draft<Draft>();
    this.draft = signal<Draft>({
      part: typeof part === "number" && part in requirements ? part : 0,
      designs: requirements.map((requirement, index) =>
        withinLimits({ ...FIRST_DESIGN, ...designs?.[index] }, requirement),
      ),
      solved: requirements.map((_, index) => solved?.[index] ?? null),
    });
  }

  get design(): Design {
    const { designs, part } = this.draft.value;
    return designs[part];
  }

  /** Returns the picture of the present design, without showing it. */
  async draw(): Promise<Playback> {
    const { playback, recipe } = await this.attacks.ask("picture", {
      part: this.draft.peek().part,
      design: this.design,
    });
    if (playback === null) throw new Error("The simulator has sent no picture.");
    this.attacks.recipe.value = recipe;
    this.picture = playback;
    return playback;
  }

  choosePart(part: number): void {
    this.redraw({ part });
  }

  change(change: Partial<Design>): void {
    const { designs, part } = this.draft.peek();
    const changed = withinLimits({ ...this.design, ...change }, this.requirements[part]);
    this.redraw({ designs: designs.map((design, index) => (index === part ? changed : design)) });
  }

  attack(answer: DesignAnswer): Promise<void> {
    const { part, solved } = this.draft.peek();
    this.result.value = null;

    return this.attacks.perform(async () => {
      // The student may have been quicker than the last drawing.
      this.attacks.show(this.picture ?? (await this.draw()), false);
      const result = await this.attacks.ask("attack", { part, answer });
      batch(() => {
        this.result.value = result;
        if (result.playback !== null) this.attacks.show(result.playback, true);
        if (result.solved) this.store({ solved: solved.map((old, index) => (index === part ? answer : old)) });
      });
      if (result.solved) await this.markIfComplete();
    });
  }

  /** The ticks of a draft may be those of another build, so only the mark of the whole answer makes a solution. */
  async markIfComplete(): Promise<void> {
    const designs = this.draft.peek().solved.filter((answer) => answer !== null);
    if (designs.length < this.requirements.length) return;
    const reached = await this.attacks.mark({ designs });
    this.store({ solved: designs.map((answer, index) => (reached[index] ? answer : null)) });
  }

  private redraw(change: Partial<Draft>): void {
    this.store(change);
    this.result.value = null;
    this.picture = null;
    this.attacks.stop.value = null;
    this.attacks.perform(async () => this.attacks.show(await this.draw(), false), "drawing");
  }

  private store(change: Partial<Draft>): void {
    this.draft.value = { ...this.draft.peek(), ...change };
    this.attacks.keepDraft(this.draft.peek());
  }
}

/** With fewer brokers, the other numbers follow. */
function withinLimits(design: Design, { max_brokers }: Requirement): Design {
  const upTo = (count: number, max: number) => (Number.isInteger(count) ? Math.max(1, Math.min(count, max)) : 1);
  const brokers = upTo(design.brokers, max_brokers);
  const replicas = upTo(design.replicas, brokers);
  return {
    brokers,
    racks: upTo(design.racks, Math.min(brokers, MAX_RACKS)),
    replicas,
    min_isr: upTo(design.min_isr, replicas),
    acks: ACKS.includes(design.acks) ? design.acks : FIRST_DESIGN.acks,
    unclean: design.unclean === true,
  };
}
