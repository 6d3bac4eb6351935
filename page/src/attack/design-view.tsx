/** The Check in which a student designs a cluster for each requirement. */

import { label } from "../labels.ts";
import { Sign } from "../learn/frame.tsx";
import { Control } from "../play/controls.tsx";
import { Field } from "../play/dialog.tsx";
import type { Attacks } from "./attacks.ts";
import { ACKS, type Designs, MAX_RACKS } from "./designs.ts";
import type { Design, DesignResult, FaultBudget, LevelResult, Requirement } from "./protocol.ts";
import { AttackScreen, type Words } from "./screen.tsx";

export function DesignView({ attacks, designs }: { attacks: Attacks; designs: Designs }) {
  const { design, requirements } = designs;
  const requirement = requirements[designs.draft.value.part];
  const result = designs.result.value;

  const count = (name: "brokers" | "racks" | "replicas" | "min_isr", text: string, max: number) => (
    <Field text={text}>
      <select
        name={name}
        value={design[name]}
        onChange={({ currentTarget }) => designs.change({ [name]: Number(currentTarget.value) })}
      >
        {Array.from({ length: max }, (_, index) => (
          <option key={index}>{index + 1}</option>
        ))}
      </select>
    </Field>
  );
  return (
    <AttackScreen
      attacks={attacks}
      result={result && wordsOf(result, design)}
      submit={{ text: label("attack.attack"), run: () => designs.attack(design) }}
      buttons={<Control name="no_design" text={label("attack.no_design")} onClick={() => designs.attack("none")} />}
      above={<Requirements designs={designs} />}
      table={result?.result === "holds" ? <Survival levels={result.levels} /> : undefined}
      drawn={design.racks > 1 || failsRacks(requirement) ? ["min-isr", "racks"] : ["min-isr"]}
    >
      {count("brokers", label("try.form.brokers"), requirement.max_brokers)}
      {count("racks", label("try.form.racks"), Math.min(design.brokers, MAX_RACKS))}
      {count("replicas", label("try.form.replicas"), design.brokers)}
      {count("min_isr", "min.insync.replicas", design.replicas)}
      <Field text="acks">
        <select
          name="acks"
          value={design.acks}
          onChange={({ currentTarget }) => designs.change({ acks: ACKS[currentTarget.selectedIndex] })}
        >
          {ACKS.map((acks) => (
            <option key={acks}>{acks}</option>
          ))}
        </select>
      </Field>
      <Field text={label("attack.unclean")}>
        <input
          type="checkbox"
          name="unclean"
          checked={design.unclean}
          onChange={({ currentTarget }) => designs.change({ unclean: currentTarget.checked })}
        />
      </Field>
    </AttackScreen>
  );
}

const failsRacks = ({ no_loss, no_outage }: Requirement) => [...no_loss.kinds, ...no_outage.kinds].includes("rack");

function Requirements({ designs }: { designs: Designs }) {
  const { part, solved } = designs.draft.value;
  const { no_loss, no_outage, max_outage_seconds: seconds, max_brokers } = designs.requirements[part];
  const sentences = [
    label("attack.no_loss", { faults: faultsText(no_loss), count: no_loss.faults }),
    label("attack.no_outage", { faults: faultsText(no_outage), count: no_outage.faults, seconds }),
    label("attack.max_brokers", { count: max_brokers }),
  ];

  return (
    <div class="requirements">
      {solved.length > 1 &&
        solved.map((answer, index) => (
          <button
            type="button"
            key={index}
            data-requirement={index + 1}
            data-solved={answer !== null}
            aria-pressed={index === part}
            aria-label={label(answer === null ? "attack.requirement" : "attack.requirement_solved", {
              number: index + 1,
            })}
            onClick={() => designs.choosePart(index)}
          >
            <Sign text={`${answer === null ? "○" : "✓"} ${index + 1}`} />
          </button>
        ))}
      <p aria-live="polite">{sentences.join(" ")}</p>
    </div>
  );
}

/** Returns a text such as "2 crashes or power losses". */
function faultsText({ kinds, faults: count }: FaultBudget): string {
  const names = kinds.map((kind) => label(`attack.fault.${kind}`, { count }));
  return label("attack.faults", {
    count,
    kinds: names.reduce((first, second) => label("attack.or", { first, second })),
  });
}

function wordsOf(result: DesignResult, { brokers }: Design): Words {
  switch (result.result) {
    case "fails": {
      const { breach } = result;
      // To the nearest second, an outage just above the bound would seem to meet it.
      const seconds = breach.kind === "outage" ? Math.ceil(breach.seconds * 10) / 10 : 0;
      const headline = label(`attack.fails_${breach.kind}`, { count: breach.faults, seconds });
      return { headline, note: label("attack.plan", { plan: breach.plan }), isBad: true };
    }
    case "holds": {
      const price = label("attack.price", { count: brokers, ms: Math.round(result.latency_ms * 10) / 10 });
      const headline = label(result.has_cheaper ? "attack.holds_dearly" : "attack.holds");
      return { headline, note: price, isGood: result.solved };
    }
    default:
      return {
        headline: label(`attack.${result.result}`),
        note: label(`attack.${result.result}_note`),
        isGood: result.solved,
      };
  }
}

/** If both halves of a requirement have the same faults, they have the same rows. */
function Survival({ levels }: { levels: readonly LevelResult[] }) {
  const rows = new Map(levels.map((level) => [faultsText(level), level]));
  return (
    <table class="attack-table">
      <thead>
        <tr>
          {(["faults", "plans", "messages", "outage"] as const).map((column) => (
            <th key={column} scope="col">
              {label(`attack.column.${column}`)}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {[...rows].map(([faults, { plans, loses, outage_seconds: seconds }]) => (
          <tr key={faults}>
            <th scope="row">{faults}</th>
            <td>{plans}</td>
            <td>{label(loses ? "attack.some_lost" : "attack.none_lost")}</td>
            <td>
              {seconds === null
                ? label("attack.until_repair")
                : label("attack.seconds", { seconds: Math.ceil(seconds) })}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
