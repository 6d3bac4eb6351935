/** Tests the quiz, and holds its questions against those of `highwater grade`. LABS is a pattern for more labs. */

import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { test } from "node:test";
import { readFilm } from "../src/film/read.ts";
import { buildCards } from "../src/lesson/cards.ts";
import { seedOfStudent, writeQuiz } from "../src/lesson/homework.ts";
import { statusAt } from "../src/run/run.ts";
import { spanAt } from "../src/run/spans.ts";
import { loadFilm, PROGRAM, skipWithout } from "./browser.ts";
import { gradeText } from "./grade.ts";
import { runOf } from "./lesson-runs.ts";

const skip = skipWithout("highwater", existsSync(PROGRAM));
const run = readFilm(loadFilm("kill-broker-1"));
const cards = buildCards(run);
const LEADS = "Who leads purchases-0 next?";
const STUDENT = "Zoë  Ærø";
const WANTED = new RegExp(process.env.LABS ?? "^(kill-broker-1|consumer-group-of-two|unclean-election)\\.");
const LABS = readdirSync("../scenarios/labs").filter((name) => name.endsWith(".json") && WANTED.test(name));

for (const lab of LABS) {
  test(`grade has the page's questions and answers for ${lab}`, { skip }, () => {
    const own = runOf(lab, "--seed", seedOfStudent(STUDENT));
    const asked = buildCards(own).flatMap(({ question, right }) =>
      question === null ? [] : [{ question, guess: right ?? "" }],
    );
    const closed = asked.filter(({ guess }) => guess !== "").length;
    // A note would follow on the same line.
    assert.match(gradeText(writeQuiz(own, asked, STUDENT).text, lab), new RegExp(` ${closed} of ${closed} right\n`));
  });
}

test("a question that is missing, invented or answered twice earns nothing", { skip }, () => {
  const twice = ["broker-1", "broker-2"].map((guess) => ({ question: LEADS, guess }));
  const { text } = writeQuiz(run, [...twice, { question: "Is 1 odd?", guess: "yes (right)" }], STUDENT);
  assert.match(
    gradeText(text, "kill-broker-1"),
    /0 of 3 right.*broker-1, but it is broker-2.*not a question of this run/s,
  );
});

test("a student's seed depends on the name, not on its case or spacing", () => {
  assert.equal(seedOfStudent("a"), String(0xe40c292c));
  assert.equal(seedOfStudent(" Student  One"), seedOfStudent("student one"));
  assert.notEqual(seedOfStudent("student one"), seedOfStudent("student two"));
});

test("a card shows the state that its step saw, even if the next step acts in the same instant", () => {
  const inSync = cards.find(({ note }) => note.includes("all of them are in sync"));
  assert.ok(inSync?.printedUntil);
  assert.equal(
    statusAt(
      run.nodes.find(({ name }) => name === "broker-1"),
      inSync.to,
    ),
    "runs",
  );
  const elected = cards.find(({ question }) => question === LEADS);
  assert.equal(spanAt(run.partitions[0].history, elected?.to ?? 0).value.leader, 2);
});
