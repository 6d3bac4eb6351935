/** Builds sentences about several things at once: "D and E are lost." */

import { type LabelKey, type LabelValues, label } from "../labels.ts";

/** A longer list ends with the number of the remaining names. */
const MAX_NAMES = 6;

/** A label about `name`, with the values of its other placeholders. */
export interface Statement {
  readonly key: LabelKey;
  readonly name: string;
  readonly values?: LabelValues;
}

/** Statements that differ only in their name become one sentence, which gets the placeholders `names` and `count`. */
export function sentencesOf(statements: readonly Statement[]): string[] {
  const merged = new Map<string, Statement & { names: Set<string> }>();
  for (const statement of statements) {
    const wording = label(statement.key, statement.values);
    const names = merged.get(wording)?.names ?? new Set();
    merged.set(wording, { ...statement, names: names.add(statement.name) });
  }

  return [...merged.values()].map(({ key, names, values }) =>
    label(key, { ...values, names: shortList([...names]), count: names.size }),
  );
}

export function shortList(names: readonly string[], limit = MAX_NAMES): readonly string[] {
  if (names.length <= limit) return names;
  const shown = names.slice(0, limit - 1);
  return [...shown, label("change.more", { count: names.length - shown.length })];
}
