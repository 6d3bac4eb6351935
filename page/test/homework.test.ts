/**
 * Personal Checks: every value of every choice can be solved, a copy seldom solves the task of another name, and `grade`
 * goes by the name alone. CHAPTER selects chapters by a part of their name, and STUDENTS sets the size of the class.
 *
 * All values and the copies take minutes, and need HIGHWATER_LONG. Without it, each Check gets only its last values.
 */

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { after, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { pictureAt } from "../src/cluster/picture.ts";
import { readFilmText } from "../src/film/read.ts";
import { readChapter } from "../src/learn/chapter.ts";
import { SessionConnection } from "../src/play/connection.ts";
import { type Attempt, handInFile } from "../src/play/marks.ts";
import { filmsOf, PROGRAM, scenarioFile, scratchFile, skipWithout } from "./browser.ts";
import { grade, gradeText } from "./grade.ts";
import { LESSON_FILES, writeCourse } from "./lesson-runs.ts";
import { choicesOf, firstValues, ownProof, ownTaskOf, proofOf } from "./proofs.ts";
import { runnerOf, serve } from "./simulator.ts";

const IS_LONG = process.env.HIGHWATER_LONG !== undefined;
const CLASS = Array.from({ length: Number(process.env.STUDENTS ?? 4) }, (_, index) => `Student ${index + 1}`);
/** The Checks that name the fewest brokers accept 2 of 20 copies, and the others far fewer. */
const MAX_SHARE_OF_COPIES = 0.1;
const LOG = "lesson-01-log";

const skip = skipWithout("highwater", existsSync(PROGRAM));
const server = skip ? null : await serve();
after(() => server?.stop());
const simulator = runnerOf(server);

const textOf = (name: string) => readFileSync(`../scenarios/lessons/${name}.json`, "utf8");
const CHAPTERS = LESSON_FILES.map((file) => basename(file, ".json")).filter(
  (name) => Object.keys(choicesOf(name)).length > 0 && "goals" in JSON.parse(textOf(name)).chapter.check,
);

for (const name of CHAPTERS) {
  test(`${name}: each value of each choice fits the words, and is solved only by its solution`, { skip }, async () => {
    const choices = Object.entries(choicesOf(name));
    const rounds = Math.max(...choices.map(([, values]) => values.length));
    for (let round = IS_LONG ? 0 : rounds - 1; round < rounds; round++) {
      // The brokers' numbers rise in even rounds, and fall in odd ones.
      const direction = round % 2 === 0 ? 1 : -1;
      const turned = choices.map(([names, values]) => {
        const order = values.map((_, index) => values.at((round + index * direction) % values.length));
        return [names, order] as const;
      });
      const file = JSON.parse(textOf(name));
      file.chapter.check.choices = Object.fromEntries(turned);
      const { text } = await ownTaskOf(simulator, name, JSON.stringify(file));
      const session = new SessionConnection(simulator, { seed: String(round), text, tab: "check", name });

      const start = readFilmText((await session.apply([])).film);
      assertWordsFit(readChapter(name, text).check, pictureAt(start, start.end).nodes);
      const untouched = await session.mark();
      assert.deepEqual([untouched.solved, untouched.dead_end], [false, false], `round ${round}`);

      const { output } = await session.apply(proofOf(name, firstValues(file.chapter.check.choices)).solution);
      const { attempt: _, ...marks } = await session.mark();
      assert.ok(marks.solved, `round ${round}: ${output}${JSON.stringify(marks)}`);
    }
  });
}

/** The words may name only brokers that exist, and must name each that does not run. */
function assertWordsFit(check: object | null, nodes: readonly { name: string; status: string }[]): void {
  const named = new Set(JSON.stringify(check).match(/broker-[\w{}]+/g));
  const unknown = [...named].filter((broker) => nodes.every(({ name }) => name !== broker));
  const unnamed = nodes.filter(({ name, status }) => status !== "running" && !named.has(name));
  assert.deepEqual([unknown, unnamed], [[], []]);
}

/** Returns the session in which a student has solved a personal Check, and the solution. */
async function solvedBy(student: string, name: string): Promise<{ session: SessionConnection; attempt: Attempt }> {
  const { text, seed } = await ownTaskOf(simulator, name, textOf(name), student);
  const session = new SessionConnection(simulator, { seed: seed ?? "", text, tab: "check", name });
  const { output } = await session.apply((await ownProof(simulator, name, student)).solution);

  const { solved, attempt } = await session.mark();
  assert.ok(solved, `${student}, ${name}: ${output}`);
  return { session, attempt: { ...attempt, personal: true } };
}

const needsLong = skip || (!IS_LONG && "HIGHWATER_LONG is not set");

test("few copies solve the Check of another name", { skip: needsLong }, async (context) => {
  let total = 0;
  for (const name of CHAPTERS) {
    const solved = [];
    for (const student of CLASS) solved.push(await solvedBy(student, name));

    let passed = 0;
    for (const copier of solved) {
      for (const { attempt } of solved.filter((author) => author !== copier)) {
        passed += Number(await copier.session.isSolvedBy(attempt.steps ?? []));
      }
    }
    context.diagnostic(`${name}: ${passed} of ${CLASS.length * (CLASS.length - 1)} copies`);
    total += passed;
  }

  const copies = CHAPTERS.length * CLASS.length * (CLASS.length - 1);
  context.diagnostic(`in all: ${total} of ${copies} copies`);
  assert.ok(process.env.CHAPTER !== undefined || total <= copies * MAX_SHARE_OF_COPIES);
});

test("a name draws the same task in every release, however it is typed", { skip }, async () => {
  const showOf = async (student: string) => {
    const name = "lesson-09-more-brokers";
    const { text, seed } = await ownTaskOf(simulator, name, textOf(name), student);
    return [readChapter(name, text).check?.note, seed];
  };
  const own = await showOf("Åse Ødegård");
  assert.deepEqual(own, ["Move orders-0 to brokers 19 and 11, in that order. Then shut broker-2 down.", "2320657658"]);
  assert.deepEqual(await showOf("  åSE \t ødegård"), own);
  assert.equal((await showOf("Åse\u200b Ødegård."))[0], own[0]);
});

test("grade goes by the name, whatever else a file says", { skip }, async () => {
  const name = "lesson-03-leader-dies";
  const { attempt } = await solvedBy("Åse", name);
  const { seed } = await ownTaskOf(simulator, name, textOf(name), "Bo");
  const mark = (student: string, entry: object, ...flags: string[]) =>
    gradeText(JSON.stringify({ highwater_hand_in: 1, student, tasks: [{ ...attempt, ...entry }] }), name, ...flags);

  for (const student of ["Åse", " åse", "Åse".normalize("NFD")]) {
    assert.match(mark(student, {}), /dies +solved\n/);
    assert.match(mark(student, { personal: false }, "--personal"), /dies +solved\n/);
  }
  assert.match(mark("Bo", {}), /not solved +made with seed \d+, which is not that of this name/);
  assert.match(mark("Bo", { seed, personal: false }, "--personal"), /dies +not solved/);
  assert.match(mark(" ", {}), /not marked +the task is personal, and the file has no name/);

  const common = new SessionConnection(simulator, { seed: "7", text: textOf(name), tab: "check", name });
  await common.apply(proofOf(name).solution);
  const copy = { ...(await common.mark()).attempt, personal: false };
  assert.match(mark("Bo", copy), /dies +solved\n/);
  assert.match(mark("Bo", copy, "--personal"), /dies +not solved/);

  const folder = scratchFile("class");
  mkdirSync(folder);
  writeFileSync(join(folder, "ase.json"), handInFile("Åse", [attempt]).text);
  writeFileSync(join(folder, "bo.json"), handInFile("Bo", [copy]).text);
  assert.match(grade(name, folder), /bo\.json\n.*--personal marks all of it/);
  assert.doesNotMatch(grade(name, folder, "--personal"), /--personal/);

  const file = JSON.parse(textOf(name));
  const own = scenarioFile({ ...file, chapter: { ...file.chapter, personal: true } });
  const renamed = handInFile("Bo", [{ ...copy, task: basename(own, ".json") }]).text;
  assert.match(gradeText(renamed, own), /Bo +0 of 1 solved/);
});

test("the solutions and a saved Check from before the choices are still solved", { skip }, () => {
  const stored = (name: string) => `../highwater/tests/data/hand-ins/${name}.json`;
  assert.match(grade(stored("course-of-21")), /Åse +21 of \d+ solved/);
  assert.match(grade("lesson-12-commit", stored("saved-check")), /: solved, 1 of 1/);
});

test("a page without hints has none in its films", { skip }, () => {
  const films = (...flags: string[]) =>
    filmsOf(writeCourse(LOG, "--films-only", ...flags))
      .map((film) => gunzipSync(film).toString())
      .join();
  const { hint, show } = JSON.parse(textOf(LOG)).chapter.check;
  assert.ok(films().includes(hint));

  const bare = films("--no-hints");
  assert.deepEqual([bare.includes(hint), bare.includes(show)], [false, true]);
});
