/**
 * Repeats the claims and the hints of each chapter by clicks, and marks what the page hands in. CHAPTER selects chapters
 * by a part of their name. Of the wrong attempts, it makes the shortest: tasks.test.ts has all of them.
 */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { after, test } from "node:test";
import { chapterOf } from "../src/learn/chapter.ts";
import type { Input } from "../src/play/connection.ts";
import { launch } from "./browser.ts";
import { grade } from "./grade.ts";
import { LESSON_FILES } from "./lesson-runs.ts";
import { type Claim, proofOf } from "./proofs.ts";
import {
  click,
  control,
  handIn,
  has,
  headline,
  isSolved,
  keepScreenshot,
  openChapter,
  openTab,
  perform,
  seen,
  startCourse,
  visit,
} from "./student.ts";

const browser = await launch();
// `learn` rehearses a file before it serves it, so the whole course is the built-in one. With the challenge, there is
// a list of chapters whatever CHAPTER selects.
const files = process.env.CHAPTER ? [...LESSON_FILES, "../scenarios/challenges/challenge-3-duplicate.json"] : [];
const server = await startCourse(...files);
after(() => Promise.all([browser.close(), server.stop()]));
const { page, problems } = await visit(browser, server.url);

const chapters = LESSON_FILES.map((file) =>
  chapterOf({ name: basename(file, ".json"), text: readFileSync(file, "utf8") }),
);
// attack.browser.ts solves the Checks with a form.
const tasks = chapters.filter(({ check }) => check !== null && !check.hasForm);

async function begin(name: string): Promise<void> {
  // A test that has failed may have left a dialog open.
  await page.keyboard.press("Escape");
  await openChapter(page, name);
}

async function tryAt({ variant, stop }: Claim): Promise<void> {
  const dot = `.dots [aria-label$=${JSON.stringify(`: ${stop}`)}]`;
  if (variant !== null) {
    await click(page, ".dots button:last-child");
    await click(page, `[data-variant="${variant}"]`);
  }
  if (await has(page, dot)) await click(page, dot);
  while ((await headline(page)) !== stop) await click(page, '.dots[data-last="false"] + div .next');
  await openTab(page, "try");
  if (await has(page, `${control("back")}:enabled`)) await click(page, control("restart"));
}

for (const { name, text } of chapters) {
  const { claims } = proofOf(name);

  test(`${name}: each "would" is a claim, and each claim is a quote`, () => {
    const words = [...text.matchAll(/"(?:show|note|hint)": *("(?:[^"\\]|\\.)*")/g)].map(([, it]): string =>
      JSON.parse(it),
    );
    const woulds = words.flatMap((it) => it.split(/(?<=[.?!]) /)).filter((sentence) => /\bwould\b/.test(sentence));
    const quotes = claims.map(({ says }) => says);
    const isClaimed = (would: string) => quotes.some((quote) => quote.includes(would) || would.includes(quote));

    assert.deepEqual(
      woulds.filter((would) => !isClaimed(would)),
      [],
    );
    assert.deepEqual(
      quotes.filter((quote) => !words.some((it) => it.includes(quote))),
      [],
    );
  });

  for (const [index, claim] of claims.entries()) {
    test(`${name}, Try: ${claim.says}`, async () => {
      await begin(name);
      await tryAt(claim);
      await perform(page, ...claim.inputs);
      await keepScreenshot(page, `${name}-claim-${index + 1}`);

      const picture: Record<string, object> = await seen(page);
      for (const [key, wanted] of Object.entries(claim.then)) {
        const whole = Array.isArray(wanted) ? wanted.toSorted() : { ...picture[key], ...wanted };
        assert.deepEqual({ [key]: picture[key] }, { [key]: whole });
      }
      assert.deepEqual(problems.splice(0), []);
    });
  }
}

/** Makes an attempt at each task, and hands in. The file has only solutions, which `grade` must accept. */
function testAttempts(kind: string, inputsOf: (name: string) => readonly Input[]): void {
  const solves = kind === "solution";
  test(`Check, ${kind}: the page says "${solves ? "solved" : "not solved"}"`, async (context) => {
    for (const { name } of tasks) {
      await context.test(name, async () => {
        await begin(name);
        await openTab(page, "check");
        if (await has(page, `${control("back")}:enabled`)) await click(page, control("restart"));
        await perform(page, ...inputsOf(name));
        if (solves) await keepScreenshot(page, `${name}-solved`);
        assert.deepEqual([await isSolved(page), problems.splice(0)], [solves, []]);
      });
    }

    const file = await handIn(page, "Åse Ødegård");
    assert.equal(JSON.parse(readFileSync(file, "utf8")).tasks.length, solves ? tasks.length : 0);
    if (!solves) return;

    const table = grade(...tasks.map(({ name }) => `../scenarios/lessons/${name}.json`), file);
    assert.match(table, new RegExp(`Åse Ødegård +${tasks.length} of ${tasks.length} solved`));
    for (const { name } of tasks) assert.match(table, new RegExp(`${name} +solved`));
  });
}

testAttempts("untouched", () => []);
testAttempts("wrong attempt", (name) => proofOf(name).wrong.toSorted((a, b) => a.length - b.length)[0]);
testAttempts("solution", (name) => proofOf(name).solution);
