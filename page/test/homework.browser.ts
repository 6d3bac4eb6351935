/** A course that is handed out with `--personal` and `--no-hints`, as a student sees it. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, afterEach, test } from "node:test";
import type { Page } from "playwright-core";
import { assertFits, launch, MODULE, openIn, seriousViolations } from "./browser.ts";
import { grade, gradeText } from "./grade.ts";
import { LESSON_FILES } from "./lesson-runs.ts";
import { proofOf } from "./proofs.ts";
import { IS_WASM } from "./simulator.ts";
import {
  click,
  control,
  handIn,
  has,
  headline,
  idle,
  isSolved,
  keepScreenshot,
  openChapter,
  openTab,
  PHONE,
  perform,
  press,
  showContents,
  startCourse,
  visit,
} from "./student.ts";

const FOLLOWER = "lesson-02-follower-dies";
const LOG = "lesson-01-log";

const browser = await launch();
const server = await startCourse(LOG, FOLLOWER, "--personal", "--no-hints");
afterEach(() => Promise.all(browser.contexts().map((context) => context.close())));
after(() => Promise.all([browser.close(), server.stop()]));

async function openCheck(page: Page, chapter: string): Promise<void> {
  await openChapter(page, chapter);
  await openTab(page, "check");
}

async function giveName(page: Page, name: string): Promise<void> {
  await page.fill('.name-form [name="student"]', name);
  await page.keyboard.press("Enter");
  await page.locator(".ticks").waitFor();
  await idle(page);
}

async function changeName(page: Page, name: string): Promise<void> {
  await press(page, "hand_in");
  await press(page, "rename");
  await giveName(page, name);
}

/** Reads the two brokers from the words of the task, as a student does. */
async function solveFollower(page: Page): Promise<void> {
  const [second, third] = (await page.locator(".words").innerText()).match(/(?<=broker-)\d+/g) ?? [];
  await perform(page, ...proofOf(FOLLOWER, (name) => ({ second, third })[name] ?? "").solution);
  assert.ok(await isSolved(page));
}

test("the first Check asks for the name, whose solution counts for no other", async () => {
  const { page, problems } = await visit(browser, server.url, { viewport: PHONE });
  await openCheck(page, FOLLOWER);
  await keepScreenshot(page, "name-form");
  await assertFits(page);
  assert.deepEqual([await has(page, ".ticks"), await seriousViolations(page)], [false, []]);

  await giveName(page, "Åse  Ødegård".normalize("NFD"));
  assert.equal(await has(page, control("hint")), false);
  await solveFollower(page);
  await keepScreenshot(page, "personal-check");
  await page.reload();
  await page.locator('.ticks[data-solved="true"]').waitFor();
  await openCheck(page, LOG);
  assert.equal(await has(page, ".name-form"), false);

  const file = await handIn(page);
  assert.match(grade(FOLLOWER, file), /Åse Ødegård +1 of 1 solved/);
  assert.match(grade(FOLLOWER, file, "--personal"), /dies +solved\n/);
  const copy = readFileSync(file, "utf8").replace("Åse Ødegård", "Bo");
  assert.match(gradeText(copy, FOLLOWER, "--personal"), /Bo +0 of 1 solved/);
  assert.deepEqual(problems, []);
});

test("each name keeps its solutions, in all tabs, until the work is deleted", async () => {
  const { page, problems } = await visit(browser, server.url);
  await openCheck(page, FOLLOWER);
  await giveName(page, "Ann Lee");
  const task = await headline(page);
  await solveFollower(page);
  const other = (await openIn(page.context(), server.url)).page;
  await openCheck(other, FOLLOWER);
  assert.ok(await isSolved(other));

  await changeName(page, "Bo");
  assert.notEqual(await headline(page), task);
  await other.getByRole("heading", { name: await headline(page) }).waitFor();
  assert.deepEqual(JSON.parse(readFileSync(await handIn(page), "utf8")).tasks, []);

  await changeName(page, "ann  LEE");
  assert.match(grade(FOLLOWER, await handIn(page), "--personal"), /ann LEE +1 of 1 solved/);

  await changeName(page, "Bo");
  await showContents(page);
  await click(page, control("forget"));
  await click(page, 'dialog [type="submit"]');
  const stored = await page.evaluate(() => Object.keys(localStorage).filter((key) => key.startsWith("highwater ")));
  assert.deepEqual(stored, ["highwater deletion"]);
  await openCheck(page, FOLLOWER);
  assert.deepEqual([await page.inputValue('.name-form [name="student"]'), problems], ["", []]);
});

test("a link with another seed leads to the teacher's edition too", async () => {
  const { page } = await visit(browser, `${server.url}&lab=${LOG}&seed=3&view=lesson&tab=check`);
  await giveName(page, "Ann");
  assert.equal(await has(page, control("hint")), false);
});

test("the simulator of an offline page has no hint", { skip: !IS_WASM && "SIMULATOR is not wasm" }, () => {
  const module = readFileSync(MODULE.replace(/\.xz$/, ""));
  for (const file of LESSON_FILES) {
    const { show, hint } = JSON.parse(readFileSync(file, "utf8")).chapter.check;
    assert.deepEqual([module.includes(show), Boolean(hint) && module.includes(hint)], [true, false], file);
  }
});
