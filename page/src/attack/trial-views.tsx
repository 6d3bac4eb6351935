/** The Checks in which a student looks for a seed, or writes an invariant. */

import { label } from "../labels.ts";
import { Count } from "../play/dialog.tsx";
import type { Attacks } from "./attacks.ts";
import type { InvariantSweep, SeedRun } from "./protocol.ts";
import { AttackScreen, Ticks, type Words } from "./screen.tsx";
import type { InvariantTrials, SeedTrials } from "./trials.ts";

/** The form has room for this many of the latest runs. */
const SHOWN_RUNS = 6;
/** This many digits tell a few digests apart. */
const DIGEST_DIGITS = 8;

export function SeedView({ attacks, trials }: { attacks: Attacks; trials: SeedTrials }) {
  const { first_seed: first = 1, last_seed: last = 1 } = attacks.numbers;
  const runs = trials.runs.value;
  const goals = [label("attack.goal.twice"), label("attack.goal.kept"), label("attack.goal.broken")];

  return (
    <AttackScreen
      attacks={attacks}
      result={runs.length === 0 ? null : wordsOfRun(runs)}
      submit={{ text: label("attack.run"), run: (data) => trials.run(Number(data.get("seed"))) }}
      ticks={<Ticks texts={goals} reached={trials.reached.value} />}
      drawn={attacks.place.chapter.drawn}
    >
      <Count text={label("attack.seed", { first, last })} name="seed" initial={first} min={first} max={last} />
      <ol class="attack-runs" aria-label={label("attack.runs")}>
        {runs.slice(0, SHOWN_RUNS).map(({ seed, digest, broken }, index) => (
          <li key={runs.length - index} class={broken === null ? undefined : "trouble"}>
            <span>{seed}</span> <code>{digest.slice(0, DIGEST_DIGITS)}</code>{" "}
            <span>{label(broken === null ? "attack.kept" : "attack.broken")}</span>
          </li>
        ))}
      </ol>
    </AttackScreen>
  );
}

function wordsOfRun([{ seed, digest, broken }, ...earlier]: readonly SeedRun[]): Words {
  const isRepeated = earlier.some((run) => run.seed === seed && run.digest === digest);
  return {
    headline:
      broken === null ? label("attack.seed_keeps", { seed }) : label("attack.seed_breaks", { seed, name: broken[0] }),
    note: label(isRepeated ? "attack.same_digest" : "attack.digest", { digest: digest.slice(0, DIGEST_DIGITS) }),
    isBad: broken !== null,
  };
}

export function InvariantView({ attacks, trials }: { attacks: Attacks; trials: InvariantTrials }) {
  const sweep = trials.sweep.value;
  const goals = [label("attack.goal.caught"), label("attack.goal.repaired")];

  return (
    <AttackScreen
      attacks={attacks}
      result={sweep && wordsOfSweep(sweep)}
      submit={{ text: label("attack.sweep"), run: () => trials.run() }}
      ticks={<Ticks texts={goals} reached={trials.reached.value} />}
      drawn={attacks.place.chapter.drawn}
    >
      <label class="attack-invariant">
        {label("attack.invariant")}
        <textarea
          name="invariant"
          required
          rows={5}
          spellcheck={false}
          autocapitalize="off"
          value={trials.text.value}
          onInput={({ currentTarget }) => trials.edit(currentTarget.value)}
        />
      </label>
    </AttackScreen>
  );
}

function wordsOfSweep({ faulty, repaired }: InvariantSweep): Words {
  const [first, ...others] = faulty.flatMap(({ seed, broken }) =>
    broken === null ? [] : [{ seed, found: broken[1] }],
  );
  if (first === undefined) {
    return {
      headline: label("attack.sweep_passes", { seeds: faulty.length }),
      note: label("attack.sweep_passes_note"),
    };
  }

  const count = repaired.filter(({ broken }) => broken !== null).length;
  const afterRepair = count === 0 ? label("attack.repair_passes") : label("attack.repair_fails", { count });
  return {
    headline: label("attack.sweep_fails", { count: others.length + 1, seeds: faulty.length }),
    note: `${label("attack.first_seed", first)} ${afterRepair}`,
    isBad: true,
  };
}
