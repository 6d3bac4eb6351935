/** The heading of a partition's column: its name, and the size of its ISR beside the rule for it. */

import { label } from "../labels.ts";
import { formatIsr } from "../run/format.ts";
import { Cached } from "../view/cached.tsx";
import { isBelowMinIsr } from "./health.ts";
import type { Column } from "./log-bar.tsx";
import { Ruler } from "./log-letters.tsx";
import { SMALL } from "./offset-scale.ts";
import type { Parts } from "./parts.ts";
import type { PartitionState } from "./state.ts";
import { CHAR_WIDTH, classes, fitting, localName, RULE_DENSITY, shortenNumbered } from "./text.ts";
import type { View } from "./view.ts";

/** The least width of the rule beside a name, in em. */
const RULE_WIDTH = 4.4;

interface Props {
  readonly view: View;
  readonly column: Column;
  readonly width: number;
  /** The partitions that can take its place. */
  readonly choices?: readonly PartitionState[];
  readonly isFocus: boolean;
  /** Absent if choosing a partition would change nothing. */
  readonly onFocus?: (partition: string) => void;
}

export function Heading({ view: { state, plan, parts }, column, width, ...choice }: Props) {
  const { partition } = column;
  const nameWidth =
    plan.isSole && plan.density ? plan.sizes.name : plan.stacked ? width / RULE_DENSITY : width - RULE_WIDTH;
  const fullName = localName(partition.name, partition.cluster);
  // On a phone, a heading above letters has a line to spare.
  const wraps = state.hasLetters && !plan.beside;
  const name = shortenNumbered(
    fullName,
    Math.floor(((wraps && partition.holdsOffsets ? 2 : 1) * nameWidth) / CHAR_WIDTH),
  );

  const room = plan.stacked ? width + plan.sizes.gap : width - name.length * CHAR_WIDTH;
  const texts = ruleTexts(partition, parts);
  const rule = plan.isSole || wraps ? texts[0] : fitting(room / SMALL / RULE_DENSITY, ...texts) || texts.at(-1);
  const isBad = partition.leader === null || isBelowMinIsr(partition);
  // In a low box, the ruler shares its line with the rule.
  const ruleAt = plan.density === undefined ? Infinity : width - (rule?.length ?? 0) * CHAR_WIDTH * RULE_DENSITY;
  const hasRuler = partition.room !== undefined && parts.has("offsets") && (plan.isSole || rule === undefined);
  const { epoch } = partition;

  return (
    <div class="cv-heading" data-partition={partition.name}>
      <div class="cv-partition">
        <PartitionName partition={partition} name={name} {...choice} />
        {parts.has("epochs") && epoch !== undefined && (
          <small class="cv-leader-epoch">
            {label(plan.isSole ? "picture.leader_epoch" : "picture.message.epoch", { epoch })}
          </small>
        )}
      </div>
      {rule !== undefined && (
        <div class="cv-heading-text" title={`ISR ${formatIsr(partition.isr)}`}>
          <div>
            <small class={classes("cv-rule", isBad ? "bad" : "edge")}>{rule}</small>
          </div>
        </div>
      )}
      {hasRuler && <Ruler column={column} isNamed={plan.isSole} width={Math.min(width, ruleAt)} />}
    </div>
  );
}

/** Returns the texts from the longest to the shortest. */
function ruleTexts(partition: PartitionState, parts: Parts): string[] {
  const { leader, isr, replicas, minIsr } = partition;
  if (leader === null) return [label("picture.no_leader")];
  if (!parts.has("isr")) return [];

  const values = { count: isr.length, replicas: replicas.length };
  const shortest = label("picture.in_sync_short", values);
  if (!parts.has("min-isr") || minIsr === undefined) return [label("picture.in_sync", values), shortest];

  // Kafka lowers the minimum to the number of replicas.
  const rule = { ...values, needs: Math.min(minIsr, replicas.length) };
  return [
    label("picture.in_sync_needs", rule),
    label("picture.in_sync_needs_short", rule),
    isBelowMinIsr(partition) ? label("picture.too_few", rule) : shortest,
  ];
}

type NameProps = Pick<Props, "choices" | "isFocus" | "onFocus"> & { partition: PartitionState; name: string };

function PartitionName({ partition, name, choices, isFocus, onFocus }: NameProps) {
  if (onFocus === undefined || (partition.holdsOffsets && choices === undefined))
    return <b title={partition.name}>{name}</b>;
  if (choices === undefined) {
    return (
      <button type="button" title={partition.name} aria-current={isFocus} onClick={() => onFocus(partition.name)}>
        {name}
      </button>
    );
  }

  // Hundreds of options would take most of the time of a seek.
  const names = choices.map(({ name }) => name);
  const options = () =>
    names.map((name) => (
      <option key={name} value={name}>
        {localName(name, partition.cluster)}
      </option>
    ));
  return (
    <select
      aria-label={label("picture.choose_partition")}
      value={partition.name}
      onChange={(event) => onFocus(event.currentTarget.value)}
    >
      <Cached by={[names.join()]}>{options}</Cached>
    </select>
  );
}
