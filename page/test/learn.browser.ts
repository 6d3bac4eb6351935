/** Watch as a student uses it, from the course's one file without the simulator. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import type { BrowserContextOptions, Page } from "playwright-core";
import { fieldsOf } from "../src/play/starts.ts";
import { readScenario, stepsIn } from "../src/scenario/scenario.ts";
import { launch, open, pageOfRun, pageWithFilmsOf, scenarioFile, seriousViolations } from "./browser.ts";
import { flawsOfLayout } from "./lesson-layout.ts";
import { LESSON_FILES, writeCourse } from "./lesson-runs.ts";
import { headline, PHONE, PROJECTOR } from "./student.ts";

const browser = await launch();
after(() => browser.close());

const COURSE = pageWithFilmsOf(writeCourse(...LESSON_FILES, "--films-only"));

function openCourse(options: BrowserContextOptions = {}) {
  return open(browser, COURSE, { viewport: PROJECTOR, reducedMotion: "reduce", ...options });
}

const click = (page: Page, name: string | RegExp) => page.getByRole("button", { name }).click();
const logOf = (page: Page, broker: string) =>
  page.locator(`[data-broker="${broker}"] .label:not(.shelf *)`).allInnerTexts();

async function lostLetters(page: Page): Promise<string[]> {
  return [...new Set(await page.locator('.chip[data-state="lost"] .label').allInnerTexts())];
}

async function clickNext(page: Page, times: number): Promise<void> {
  for (let time = 0; time < times; time++) await click(page, "Next →");
}

test("from the one file, D and E are lost with an unclean election, and not without", async () => {
  const { page, problems } = await openCourse();
  await click(page, "An unclean election");
  await clickNext(page, 3);
  assert.deepEqual([await logOf(page, "broker-1"), await lostLetters(page)], [[..."ABCDE"], []]);

  await click(page, "Yes, keep writing");
  await clickNext(page, 2);
  assert.equal(await headline(page), "D and E are lost, although they were acknowledged.");
  assert.deepEqual([await logOf(page, "broker-1"), await lostLetters(page)], [[..."ABCFG"], ["D", "E"]]);
  await clickNext(page, 1);
  assert.match(await page.getByRole("main").innerText(), /Leader: none[\s\S]*UncleanLeaderElectionsPerSec/);

  await click(page, "See the other answer");
  await click(page, "No, wait for broker-1");
  await clickNext(page, 1);
  assert.deepEqual([await logOf(page, "broker-2"), await lostLetters(page)], [[..."ABCDEFG"], []]);
  await clickNext(page, 1);
  await click(page, "Next chapter");
  await page.getByText("7. A bad network").waitFor();
  assert.deepEqual(problems, []);
});

/** A remote has one button to go on, which must reach every stop of every answer. */
async function* everyStop(page: Page): AsyncGenerator<string> {
  await page.keyboard.press("PageDown");
  while ((await page.locator(".contents").count()) === 0) {
    yield `${await page.locator(".lesson-title").innerText()}: ${await headline(page)}`;
    await page.keyboard.press("PageDown");
  }
}

test("a remote reaches every stop, where nothing overlaps, is cut off, or is too small to read", async () => {
  const { page, problems } = await openCourse();
  const seen = new Set<string>();
  const flaws: string[] = [];
  for await (const stop of everyStop(page)) {
    seen.add(stop.replace(/^.*?: /, ""));
    for (const flaw of await flawsOfLayout(page, 16)) flaws.push(`${stop} ${flaw}`);
  }
  assert.deepEqual(flaws, []);

  const written = LESSON_FILES.map((file) => readScenario(readFileSync(file, "utf8")))
    .flatMap(({ steps, variants }) => [steps, ...Object.values(fieldsOf(variants)).map((it) => fieldsOf(it).then)])
    .flatMap((steps) => stepsIn(steps).flatMap(({ show }) => show ?? []));
  assert.deepEqual(seen, new Set(written));
  assert.deepEqual(problems, []);
});

test("every stop fits the width of a phone", async () => {
  const { page } = await openCourse({ viewport: PHONE });
  const flaws: string[] = [];
  for await (const stop of everyStop(page)) {
    for (const flaw of await flawsOfLayout(page, 11)) flaws.push(`${stop} ${flaw}`);
  }
  assert.deepEqual(flaws, []);
});

test("a question fits a phone that is held sideways", async () => {
  const { page } = await openCourse({ viewport: { width: PHONE.height, height: PHONE.width } });
  await click(page, "An unclean election");
  await clickNext(page, 3);
  assert.deepEqual(await flawsOfLayout(page, 10), []);
});

test("a screen reader gets the picture, in light and dark colours with enough contrast", async () => {
  for (const colorScheme of ["light", "dark"] as const) {
    const { page } = await openCourse({ colorScheme });
    assert.deepEqual(await seriousViolations(page), []);
    await click(page, "An unclean election");
    await clickNext(page, 3);
    assert.deepEqual(await seriousViolations(page), []);

    await page.keyboard.press("1");
    await clickNext(page, 2);
    assert.deepEqual(await seriousViolations(page), []);
    const spoken = await page.getByRole("region", { name: "producer shop" }).ariaSnapshot();
    assert.match(spoken, /list "acknowledged":[\s\S]*C\n.*D ?, lost\n.*E ?, lost\n.*F\n/);
    await clickNext(page, 1);
    assert.deepEqual(await seriousViolations(page), []);
  }
});

test("a message flies between two stops, and the first press skips to the end", async () => {
  const { page, problems } = await openCourse({ reducedMotion: "no-preference" });
  await page.clock.install();
  await page.clock.pauseAt(Date.now() + 60_000);
  await click(page, "A replicated log");
  await page.clock.runFor(10_000);

  await page.keyboard.press("ArrowRight");
  await page.clock.runFor(800);
  assert.deepEqual([await page.locator(".flights .label").allInnerTexts(), await logOf(page, "broker-1")], [["A"], []]);
  const [shop, flight, log] = await Promise.all(
    ['[data-place="shop"]', ".flight", '[data-place="orders-0 broker-1 0"]'].map((selector) =>
      page.locator(selector).first().boundingBox(),
    ),
  );
  assert.ok(shop && flight && log && shop.x < flight.x && flight.x < log.x, JSON.stringify([shop, flight, log]));

  await page.keyboard.press("ArrowRight");
  await page.clock.runFor(50);
  assert.deepEqual([await page.locator(".flights .label").count(), await logOf(page, "broker-1")], [0, ["A"]]);
  assert.deepEqual([await headline(page), problems], ["shop sends A to one broker, the leader.", []]);
});

test("Details opens at the same moment, and leads back", async () => {
  const { page, problems } = await openCourse();
  await click(page, "An unclean election");
  await clickNext(page, 1);
  await click(page, "Details");
  await page.getByTitle("ISR [1]").first().waitFor();

  await page.waitForURL(({ hash }) => hash.includes("show=") && !hash.includes("view="));
  await page.reload();
  await click(page, "Lesson view");
  assert.deepEqual([await headline(page), problems], ["Two brokers died. Only broker-1 is in sync.", []]);
});

test("the browser's Back button leads from a lesson to the list", async () => {
  const { page } = await openCourse();
  await page.waitForURL(/#view=course$/);
  await click(page, "An unclean election");
  await page.waitForURL(/view=lesson/);
  await page.goBack();
  await page.locator(".contents").waitFor();
});

test("any small run is drawn with letters, and a large lesson with counts", async () => {
  const scenario = (count: number, ...steps: object[]) =>
    scenarioFile({
      cluster: { brokers: 2 },
      topics: [{ name: "t", replication_factor: 2 }],
      clients: { shop: { producer: { topic: "t", count } } },
      steps: [{ wait: "5s" }, ...steps],
    });

  const small = await open(browser, pageOfRun(scenario(3)), { reducedMotion: "reduce" });
  await click(small.page, "Lesson view");
  await small.page.locator(".dots button").last().click();
  assert.deepEqual(await logOf(small.page, "broker-2"), ["0", "1", "2"]);

  const large = await open(browser, pageOfRun(scenario(30, { show: "Look" })));
  await large.page.getByText(/^30 ack/).waitFor();
  assert.equal(await headline(large.page), "Look");
  assert.deepEqual([...small.problems, ...large.problems], []);
});

test("without the simulator, no control, key or entry needs one", async () => {
  const { page, problems } = await openCourse();
  const buttons = (within: string) => page.locator(`${within} button`).allInnerTexts();
  assert.deepEqual(await buttons("header"), []);
  assert.equal(await page.locator('[data-chapter="lesson-20-mirror"]').count(), 0);

  await page.goto(`${COURSE}#lab=lesson-06-unclean-election&tab=check`);
  await page.locator('[data-tab="watch"]').waitFor();
  const screen = await page.locator(".page").innerText();
  for (const key of "xtc") await page.keyboard.press(key);
  assert.equal(await page.locator(".page").innerText(), screen);
  assert.deepEqual([await buttons("header"), await buttons(".cv-frame")], [["☰ Chapters", "Details"], []]);

  await click(page, "Details");
  await page.getByRole("tab", { name: "Keys" }).click();
  assert.doesNotMatch(await page.locator(".page").innerText(), /Free play|Break something|What if|Shell|\bScenario\b/i);
  assert.deepEqual([await page.locator("[data-menu]").count(), problems], [0, []]);
});
