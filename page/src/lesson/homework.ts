/**
 * Homework is a scenario file whose header comments record the command line, the digest and the student's guesses. A
 * teacher can run it with `highwater` or open it in the page, which works out the marks from the run.
 */

import { kafkaOption } from "../run/kafka.ts";
import type { Run } from "../run/run.ts";
import { formatScenario } from "../scenario/format.ts";
import { scenarioOf } from "../scenario/scenario.ts";
import type { Card } from "./cards.ts";

export interface Answer {
  readonly question: string;
  /** Empty if the question was skipped. */
  readonly guess: string;
}

export interface Homework {
  readonly name: string;
  readonly text: string;
  readonly seed: string;
  /** True if the nodes of its run were Apache Kafka. */
  readonly isKafka: boolean;
  /** Null for a plain scenario file without a header. */
  readonly digest: string | null;
  readonly student: string | null;
  /** Each is a question, followed by the guess. */
  readonly answers: readonly string[];
}

const NO_ANSWER = "no answer";

const fileName = ({ lab }: Run) => `${lab.name}-homework.json`;
const oneLine = (text: string) => text.replace(/\s+/g, " ").trim();

/** Returns the command line that runs the file which `writeHomework` makes. */
export function commandToRepeat(run: Run): string {
  return `highwater run ${fileName(run)} --seed ${run.lab.seed}${kafkaOption(run)}`;
}

export function writeHomework(
  run: Run,
  answers: readonly Answer[],
  student = "",
): { readonly file: string; readonly text: string } {
  const { text, settings, variant } = run.lab;
  const header = [
    commandToRepeat(run),
    `digest ${run.digest}`,
    ...(student.trim() === "" ? [] : [`student: ${student}`]),
    ...answers.map(({ question, guess }) => `answer: ${question} ${guess || NO_ANSWER}`),
  ];
  // Settings and variants of the command line become part of the file.
  const scenarioText = settings.length === 0 && variant === null ? text : formatScenario(scenarioOf(run.lab));
  return {
    file: fileName(run),
    text: `${header.map((line) => `// ${oneLine(line)}\n`).join("")}${stripHeader(scenarioText)}`,
  };
}

/** Reads homework, or any scenario file. Students rename files, so the lab's name in the header comes first. */
export function readHomework(file: string, text: string): Homework {
  const header = /^(\/\/[^\n]*\n)*/.exec(text)?.[0] ?? "";
  const original = /^\/\/ highwater run (\S+-homework\.json) /.exec(header)?.[1] ?? file;
  return {
    name: original.replace(/(-homework)?( ?\(\d+\))?\.jsonc?$/, ""),
    text,
    seed: /--seed (\d+)/.exec(header)?.[1] ?? "7",
    isKafka: /^\/\/ highwater run .* --kafka(-home)? /.test(header),
    digest: /^\/\/ digest (b3[0-9a-f]+)\s*$/m.exec(header)?.[1] ?? null,
    student: /^\/\/ student: (.*)$/m.exec(header)?.[1].trim() ?? null,
    answers: [...header.matchAll(/^\/\/ answer: (.*)$/gm)].map(([, answer]) => answer.trim()),
  };
}

/** Removes an existing homework header, so that a file saved twice has only one. */
function stripHeader(text: string): string {
  return text.replace(/^\/\/ highwater run [^\n]*\n\/\/ digest [^\n]*\n(\/\/ (answer|student): [^\n]*\n)*/, "");
}

export interface Mark extends Answer {
  /** Null for a free-text question, which the teacher has to read. */
  readonly right: string | null;
}

/**
 * Pairs the questions of a run with the guesses in a file. Only the guesses come from the file: older files also say
 * whether each was right, and that is ignored. `unmatched` are the lines that answer none of the questions.
 */
export function markHomework(
  cards: readonly Card[],
  answers: readonly string[],
): { marks: Mark[]; unmatched: string[] } {
  const unmatched = answers.map((line) => line.replace(/ \((right|it was [^()]*)\)$/, ""));
  const marks = cards.flatMap(({ question, right }) => {
    if (question === null) return [];
    const prefix = `${oneLine(question)} `;
    const index = unmatched.findIndex((line) => line.startsWith(prefix));
    const guess = index < 0 ? "" : unmatched.splice(index, 1)[0].slice(prefix.length);
    return [{ question, right, guess: guess === NO_ANSWER ? "" : guess }];
  });
  return { marks, unmatched };
}

/** Derives a seed from a name (FNV-1a), so that each student has a run and a digest of their own. */
export function seedOfStudent(name: string): string {
  let hash = 0x811c9dc5;
  for (const byte of new TextEncoder().encode(oneLine(name).normalize().toLowerCase())) {
    hash = Math.imul(hash ^ byte, 0x01000193);
  }
  return String(hash >>> 0);
}
