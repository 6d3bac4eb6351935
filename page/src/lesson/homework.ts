/**
 * Homework is a scenario file whose header comments record the command line, the digest and the student's answers. A
 * teacher can run it with `highwater` or open it in the page.
 */

import type { Run } from "../run/run.ts";
import { formatScenario } from "../scenario/format.ts";
import { scenarioOf } from "../scenario/scenario.ts";

export interface Answer {
  readonly question: string;
  readonly guess: string;
  readonly right: string | null;
}

export interface Homework {
  readonly name: string;
  readonly text: string;
  readonly seed: string;
  /** Null for a plain scenario file without a header. */
  readonly digest: string | null;
  readonly answers: readonly string[];
}

export function writeHomework(run: Run, answers: readonly Answer[]): { readonly file: string; readonly text: string } {
  const { name, seed, text, settings, variant } = run.lab;
  const file = `${name}-homework.json`;
  const answerLines = answers.map(
    ({ question, guess, right }) =>
      `answer: ${question} ${guess || "no answer"}${right === null ? "" : guess === right ? " (right)" : ` (it was ${right})`}`,
  );
  const header = [`highwater run ${file} --seed ${seed}`, `digest ${run.digest}`, ...answerLines];
  // Settings and variants of the command line become part of the file.
  const scenarioText = settings.length === 0 && variant === null ? text : formatScenario(scenarioOf(run.lab));
  return {
    file,
    text: `${header.map((line) => `// ${line.replace(/\s+/g, " ")}\n`).join("")}${stripHeader(scenarioText)}`,
  };
}

/** Reads homework, or any scenario file. */
export function readHomework(file: string, text: string): Homework {
  const header = /^(\/\/[^\n]*\n)*/.exec(text)?.[0] ?? "";
  return {
    name: file.replace(/(-homework)?( ?\(\d+\))?\.jsonc?$/, ""),
    text,
    seed: /--seed (\d+)/.exec(header)?.[1] ?? "7",
    digest: /^\/\/ digest (b3[0-9a-f]+)\s*$/m.exec(header)?.[1] ?? null,
    answers: [...header.matchAll(/^\/\/ answer: (.*)$/gm)].map(([, answer]) => answer.trim()),
  };
}

/** Removes an existing homework header, so that a file saved twice has only one. */
function stripHeader(text: string): string {
  return text.replace(/^\/\/ highwater run [^\n]*\n\/\/ digest [^\n]*\n(\/\/ answer: [^\n]*\n)*/, "");
}
