/**
 * The files that the quiz and "Save the run" write. A saved run is a scenario whose first comments record the command
 * line and the digest. The guesses of a quiz go into a hand-in, which `highwater grade` marks.
 */

import { fnv1a } from "../hash.ts";
import { handInFile } from "../play/marks.ts";
import { kafkaOption } from "../run/kafka.ts";
import type { Run } from "../run/run.ts";
import type { Request } from "../runner/runner.ts";
import { changesOf, requestOf } from "../scenario/changes.ts";
import { formatScenario } from "../scenario/format.ts";
import { scenarioOf } from "../scenario/scenario.ts";

export interface Answer {
  readonly question: string;
  /** Empty if the question was skipped. */
  readonly guess: string;
}

export interface SavedRun {
  readonly name: string;
  readonly text: string;
  readonly seed: string;
  /** True if the nodes of its run were Apache Kafka. */
  readonly isKafka: boolean;
  /** Null for a plain scenario file without a header. */
  readonly digest: string | null;
  /** Those of a what-if, whose file is the original scenario. */
  readonly options: Pick<Request, "variant" | "set" | "what_if">;
}

const NO_ANSWER = "no answer";

/** The suffix keeps the download from replacing the scenario's own file. */
const fileName = ({ lab }: Run) => `${lab.name}-saved.json`;
const oneLine = (text: string) => text.replace(/\s+/g, " ").trim();

/** Returns the command line that runs the file which `writeSavedRun` makes. */
export function commandToRepeat(run: Run): string {
  if (changesOf(run).length > 0) return `highwater run ${fileName(run)}${/ --seed .*/s.exec(run.reproduce)?.[0] ?? ""}`;
  return `highwater run ${fileName(run)} --seed ${run.lab.seed}${kafkaOption(run)}`;
}

export function writeSavedRun(run: Run): { readonly file: string; readonly text: string } {
  const { text, settings, variant } = run.lab;
  const header = [commandToRepeat(run), `digest ${run.digest}`].map(oneLine);
  // A what-if takes its waits and faults from the original run, so no file alone can repeat it.
  const isWhatIf = changesOf(run).length > 0;
  if (isWhatIf) header.push(`options: ${JSON.stringify(requestOf(run), ["variant", "set", "what_if"])}`);

  // Otherwise, settings and variants of the command line become part of the file.
  const isPlain = settings.length === 0 && variant === null;
  const scenarioText = isPlain || isWhatIf ? text : formatScenario(scenarioOf(run.lab));
  return { file: fileName(run), text: `${header.map((line) => `// ${line}\n`).join("")}${stripHeader(scenarioText)}` };
}

/** Reads a saved run, or any scenario file. Students rename files, so the lab's name in the header comes first. */
export function readSavedRun(file: string, text: string): SavedRun {
  const header = /^(\/\/[^\n]*\n)*/.exec(text)?.[0] ?? "";
  // Earlier releases gave every saved run the suffix `-homework`.
  const original = /^\/\/ highwater run (\S+-(?:saved|homework)\.json) /.exec(header)?.[1] ?? file;
  return {
    name: original.replace(/(-saved|-homework)?( ?\(\d+\))?\.jsonc?$/, ""),
    text,
    seed: /--seed (\d+)/.exec(header)?.[1] ?? "7",
    isKafka: /^\/\/ highwater run .* --kafka(-home)? /.test(header),
    digest: /^\/\/ digest (b3[0-9a-f]+)\s*$/m.exec(header)?.[1] ?? null,
    options: readOptions(header),
  };
}

/** Without its options, a damaged file gives the original run, and the page says that the digest differs. */
function readOptions(header: string): SavedRun["options"] {
  try {
    const { variant, set = [], what_if } = JSON.parse(/^\/\/ options: (.*)/m.exec(header)?.[1] ?? "{}");
    return { variant, set, what_if };
  } catch {
    return { set: [] };
  }
}

/** Removes an existing header, so that a file saved twice has only one. Earlier releases put guesses there too. */
function stripHeader(text: string): string {
  return text.replace(/^\/\/ highwater run [^\n]*\n\/\/ digest [^\n]*\n(\/\/ (options|answer|student): [^\n]*\n)*/, "");
}

/** Returns the hand-in with the guesses of a quiz. */
export function writeQuiz(
  { lab, digest }: Run,
  guesses: readonly Answer[],
  student: string,
): { readonly file: string; readonly text: string } {
  const answers = guesses.map(({ question, guess }) => oneLine(`${question} ${guess || NO_ANSWER}`));
  const { file, text } = handInFile(student, [
    { task: lab.name, seed: lab.seed, variant: lab.variant, digest, answers },
  ]);
  return { file: `${lab.name}-${file}`, text };
}

/** Derives a seed from a name, so that each student has a run and a digest of their own. */
export function seedOfStudent(name: string): string {
  return String(fnv1a(oneLine(name).normalize().toLowerCase()));
}
