/** Tests of lesson mode. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { AxeBuilder } from "@axe-core/playwright";
import type { Browser, Page } from "playwright-core";
import { launch, loadFilm, open, pageWith } from "./browser.ts";

let browser: Browser;
let url = "";

before(async () => {
  browser = await launch();
  url = pageWith(loadFilm("kill-broker-1"));
});
after(() => browser?.close());

const lesson = (page: Page) => page.getByRole("region", { name: "Lesson" });

test("a lesson can be answered with presenter keys and saved as homework", async () => {
  const { page, problems } = await open(browser, url);
  await page.getByRole("button", { name: "as a lesson" }).press("Enter");
  assert.match(await lesson(page).innerText(), /Lesson, 1 of 8.*Who leads now, who is in sync/s);
  for (let card = 1; card < 5; card++) await page.keyboard.press("PageDown");
  // The third key press revealed an answer without a guess.
  assert.match(await lesson(page).innerText(), /in the next 5 s\?\s+broker-1\s+Nobody has noticed yet/);
  await page.keyboard.press("PageDown");
  assert.equal(await page.getByRole("status").first().innerText(), "15.01 s");
  assert.match(await lesson(page).innerText(), /Who leads purchases-0 next\?/);
  await lesson(page).getByRole("button", { name: "broker-3" }).press("Enter");
  assert.match(await lesson(page).innerText(), /Not broker-3, but broker-2/);
  assert.equal(await page.locator(".summary").innerText(), "In sync: 2 and 3. 1 is out.");
  for (let card = 0; card < 6; card++) await page.keyboard.press("ArrowRight");
  assert.match(await lesson(page).innerText(), /0 of 1 guesses were right/);
  const [saved] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("button", { name: "hand it in" }).press("Enter"),
  ]);
  const text = readFileSync(await saved.path(), "utf8");
  assert.match(text, /^\/\/ highwater run kill-broker-1-homework\.json --seed 7\n\/\/ digest b342c04b/);
  assert.match(text, /\/\/ answer: Who leads purchases-0 next\? broker-3 \(it was broker-2\)\n/);
  assert.deepEqual(problems, []);
});

test("guesses survive a reload, and the lesson warns if storage is unavailable", async () => {
  const { page } = await open(browser, url);
  const guess = async () => {
    await page.keyboard.press("l");
    for (let card = 1; card < 4; card++) await page.keyboard.press("ArrowRight");
  };
  await guess();
  await lesson(page).getByRole("button", { name: "nobody" }).press("Enter");
  await page.reload();
  await page.locator(".summary").waitFor();
  await guess();
  assert.match(await lesson(page).innerText(), /Not nobody, but broker-1/);

  const context = await browser.newContext();
  await context.addInitScript(() => {
    Object.defineProperty(window, "localStorage", {
      get: () => {
        throw new Error("nothing is kept here");
      },
    });
  });
  const other = await context.newPage();
  await other.goto(url);
  await other.getByRole("button", { name: "as a lesson" }).click();
  for (let card = 0; card < 12; card++) await other.keyboard.press("ArrowRight");
  assert.match(await lesson(other).innerText(), /keeps nothing for this page: hand in your answers/);
});

test("a lesson has no serious axe violations in light, dark, phone and projector modes", async () => {
  for (const colorScheme of ["light", "dark"] as const) {
    const phone = colorScheme === "dark" ? { viewport: { width: 390, height: 844 } } : {};
    const { page } = await open(browser, url, { colorScheme, ...phone });
    await page.keyboard.press("l");
    if (colorScheme === "light") await page.keyboard.press("p");
    for (let card = 1; card < 5; card++) await page.keyboard.press("ArrowRight");
    const { violations } = await new AxeBuilder({ page }).analyze();
    assert.deepEqual(
      violations.filter(({ impact }) => impact === "serious" || impact === "critical"),
      [],
    );
    assert.ok((await page.evaluate(() => document.documentElement.scrollWidth - innerWidth)) <= 0);
  }
});
