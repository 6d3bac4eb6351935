/** The files in test/chapters: the clicks that bear out a chapter's words, and that solve or fail its task. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type { Input } from "../src/play/connection.ts";
import { fieldsOf } from "../src/play/starts.ts";
import type { Runner } from "../src/runner/runner.ts";
import { type Json, readScenario } from "../src/scenario/scenario.ts";

export interface Claim {
  /** A quote from the chapter. */
  readonly says: string;
  readonly variant: string | null;
  /** The headline of the stop from which Try continues. */
  readonly stop: string;
  readonly inputs: readonly Input[];
  readonly then: Readonly<Record<string, object>>;
}

/** Its attempts may have the placeholders of the chapter's `choices`. */
export interface Proof {
  readonly claims: readonly Claim[];
  readonly solution: readonly Input[];
  /** What the hint tells a student to do first who has sent messages already. */
  readonly afterSending?: readonly Input[];
  readonly wrong: readonly (readonly Input[])[];
}

/** The value of each placeholder, without its braces. */
export type Values = (placeholder: string) => Json | undefined;

const proofText = (chapter: string) => readFileSync(`test/chapters/${chapter}.json`, "utf8");

export function proofOf(chapter: string, values = firstValues(choicesOf(chapter))): Proof {
  return JSON.parse(proofText(chapter).replace(/\{([\w.]+)\}/g, (_, name: string) => String(values(name))));
}

/** Returns the `choices` of a built-in chapter, with their ranges as lists. */
export function choicesOf(chapter: string): Record<string, Json[]> {
  const file = readScenario(readFileSync(`../scenarios/lessons/${chapter}.json`, "utf8"));
  const listed = (values: Json): Json[] => {
    if (Array.isArray(values)) return values;
    const [low, high] = String(values).split("..").map(Number);
    return Array.from({ length: high - low + 1 }, (_, index) => low + index);
  };
  const choices = Object.entries(fieldsOf(fieldsOf(fieldsOf(file.chapter).check).choices));
  return Object.fromEntries(choices.map(([names, values]) => [names, listed(values)]));
}

export function firstValues(choices: Record<string, Json[]>): Values {
  const pairs = Object.entries(choices).flatMap(([names, values]) =>
    names.split(",").map((name, index) => [name.trim(), values[index]] as const),
  );
  const byName = new Map(pairs);
  return (placeholder) => {
    const [name, key] = placeholder.split(".");
    return key === undefined ? byName.get(name) : fieldsOf(byName.get(name))[key];
  };
}

export async function ownTaskOf(simulator: Pick<Runner, "task">, name: string, text: string, student?: string) {
  const own = await simulator.task({ name, text, student });
  assert.ok(!("kind" in own), JSON.stringify(own));
  return own;
}

/** Returns the proof for a student's own Check. The simulator fills it in, as the hint of a task with the same choices. */
export async function ownProof(simulator: Pick<Runner, "task">, chapter: string, student: string): Promise<Proof> {
  const goals = [{ label: "any", violation: "duplicate" }];
  const check = { choices: choicesOf(chapter), show: "Any", hint: proofText(chapter), goals };
  const text = JSON.stringify({ cluster: { brokers: 1 }, steps: [], chapter: { check } });
  return JSON.parse(JSON.parse((await ownTaskOf(simulator, chapter, text, student)).text).chapter.check.hint);
}
