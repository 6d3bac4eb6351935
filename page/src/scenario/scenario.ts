/** Parses a run's scenario and applies its variant and overrides, as the simulator does. */

import type { Lab } from "../run/run.ts";

export type Json = null | boolean | number | string | readonly Json[] | JsonObject;
export interface JsonObject {
  readonly [key: string]: Json;
}

/** A verb and its options. */
export type Step = JsonObject;

export interface Scenario extends JsonObject {
  readonly steps: readonly Step[];
}

/** Parses a scenario file. Comments and trailing commas are allowed. */
export function readScenario(text: string): Scenario {
  // Match strings first, so that their contents are left alone.
  const bare = text.replace(/("(?:[^"\\]|\\.)*")|\/\/[^\n]*|\/\*.*?\*\//gs, "$1");
  const file: unknown = JSON.parse(bare.replace(/("(?:[^"\\]|\\.)*")|,(?=\s*[}\]])/gs, "$1"));
  const fields = isJsonObject(file) ? file : {};
  return { ...fields, steps: stepsIn(fields.steps) };
}

/** Returns the effective scenario, with the variant and the `--set` overrides applied, and without `chapter`. */
export function scenarioOf(lab: Pick<Lab, "text" | "variant" | "settings" | "changedText">): Scenario {
  if (lab.changedText !== undefined) {
    const { variants: _, chapter: __, ...changed } = readScenario(lab.changedText);
    const mark: JsonObject = lab.settings.includes("/what_if=true") ? { what_if: true } : {};
    return { ...changed, ...mark, steps: stepsFor(stepsIn(changed.steps), lab.variant) };
  }
  const { variants, chapter: _, ...file } = readScenario(lab.text);
  const chosen = lab.variant !== null && isJsonObject(variants) ? variants[lab.variant] : undefined;
  let scenario: JsonObject = file;
  if (isJsonObject(chosen)) {
    for (const [pointer, value] of Object.entries(isJsonObject(chosen.set) ? chosen.set : {}))
      scenario = withValue(scenario, parsePointer(pointer), value) as JsonObject;
    scenario = { ...scenario, steps: [...stepsIn(scenario.steps), ...stepsIn(chosen.then)] };
    for (const key of ["about", "finally"])
      if (chosen[key] !== undefined) scenario = { ...scenario, [key]: chosen[key] };
  }
  for (const setting of lab.settings) {
    const equals = setting.indexOf("=");
    scenario = withValue(
      scenario,
      parsePointer(setting.slice(0, equals)),
      parseValue(setting.slice(equals + 1)),
    ) as JsonObject;
  }
  return { ...scenario, steps: stepsFor(stepsIn(scenario.steps), lab.variant) };
}

/** Expands `repeat` steps. `index` refers to the scenario's top-level step list. */
export function expandSteps(steps: readonly Step[]): { readonly index: number; readonly step: Step }[] {
  return steps.flatMap((step, index) => expandRepeat(step).map((step) => ({ index, step })));
}

function expandRepeat(step: Step): Step[] {
  if (!isJsonObject(step.repeat)) return [step];
  const { times, each, as: name, steps } = step.repeat;
  const inner = stepsIn(steps);
  const targets = Array.isArray(each) ? each : Array.from({ length: Number(times ?? 1) }, () => null);
  return targets.flatMap((target: Json) =>
    inner
      .map((step) => (target === null || typeof name !== "string" ? step : (substitute(step, name, target) as Step)))
      .flatMap(expandRepeat),
  );
}

/** Replaces every value equal to `name` with `other`. */
export function substitute(value: Json, name: string, other: Json): Json {
  if (value === name) return other;
  if (Array.isArray(value)) return value.map((item: Json) => substitute(item, name, other));
  if (!isJsonObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, substitute(item, name, other)]));
}

/** Filters steps by their `only` and `not_in` fields, and removes these fields. */
export function stepsFor(steps: readonly Step[], variant: string | null): Step[] {
  const includesVariant = (list: Json | undefined) => (Array.isArray(list) ? list : [list]).includes(variant ?? "");
  return steps.flatMap(({ only, not_in, ...step }) => {
    if ((only !== undefined && !includesVariant(only)) || (not_in !== undefined && includesVariant(not_in))) return [];
    if (!isJsonObject(step.repeat)) return [step];
    return [{ ...step, repeat: { ...step.repeat, steps: stepsFor(stepsIn(step.repeat.steps), variant) } }];
  });
}

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function stepsIn(list: Json | undefined): Step[] {
  return Array.isArray(list) ? list.filter(isJsonObject) : [];
}

/** Splits a JSON pointer such as `/topics/0/config`. */
function parsePointer(pointer: string): string[] {
  const parts = pointer.split("/").slice(1);
  return parts.map((part) => part.replaceAll("~1", "/").replaceAll("~0", "~"));
}

function withValue(parent: Json, [key, ...rest]: readonly string[], value: Json): Json {
  if (key === undefined) return value;
  if (Array.isArray(parent)) {
    return parent.map((item: Json, index) => (index === Number(key) ? withValue(item, rest, value) : item));
  }
  return isJsonObject(parent) ? { ...parent, [key]: withValue(parent[key] ?? {}, rest, value) } : parent;
}

/** Parses an override's value as JSON, falling back to a string. */
function parseValue(text: string): Json {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
