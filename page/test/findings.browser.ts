/** The page shows every finding at its moment, and in the words of the terminal, of JUnit and of `--json`. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, globSync, readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { FilmFinding } from "../src/film/findings.ts";
import {
  assertFits,
  launch,
  loadFilm,
  PROGRAM,
  pageOfRun,
  pageWith,
  reopen,
  scenarioFile,
  scratchFile,
  seriousViolations,
  skipWithout,
} from "./browser.ts";

const skip = skipWithout(PROGRAM, existsSync(PROGRAM));
const LAPTOP = { width: 1280, height: 720 };
const PHONE = { width: 390, height: 844 };

let browser: Browser;

before(async () => {
  browser = await launch();
});
after(() => browser?.close());

const pane = (page: Page) => page.getByRole("tabpanel").innerText();

/** Between them, these have an error, an expected loss, a duplicate, and outages of a producer and a group. */
const HANDFUL = [
  "../examples/orders.json",
  "../scenarios/labs/kill-broker-1.json",
  "../scenarios/labs/unclean-election.json",
  "../scenarios/lessons/lesson-08-lost-acknowledgement.json",
  "../scenarios/incidents/poll-too-slow.json",
];

/** The benchmarks are only long. The others need Apache Kafka or further programs. */
const LEFT_OUT = ["../scenarios/bench/*", "../scenarios/programs/*", "../examples/upgrade.json"];

const shipped = () => globSync(["../examples/*.json", "../scenarios/*/*.json"], { exclude: LEFT_OUT }).sort();

for (const file of process.env.HIGHWATER_LONG === undefined ? HANDFUL : shipped()) {
  test(`all outputs have the findings of ${file.slice("../".length)}`, { skip }, async () => {
    // With this seed, the example of the README loses a message.
    const run = ["run", file, "--seed", "3"];
    const film = scratchFile("film.json");
    const junit = scratchFile("junit.xml");
    const json = await output(...run, "--json", "--film", film, "--junit", junit);
    const findings: FilmFinding[] = JSON.parse(json).findings;
    assert.ok(findings.length > 0 || !HANDFUL.includes(file), "a scenario without findings shows nothing");
    if (findings.length === 0) return;

    const { page, problems } = await reopen(browser, pageWith(readFileSync(film, "utf8")));
    // A lesson opens as a chapter, and this link leads to its details.
    await page.evaluate(() => (location.hash = "#show="));
    await page.locator(".run-verdict").click();
    await page.locator(".verdict-line").waitFor();
    assertHas("the page", await pane(page), findings);
    assert.deepEqual(problems, []);

    // The short report may only count the outages that have broken nothing.
    const weighty = findings.filter(({ severity }) => severity !== "outage");
    if (weighty.length > 0) assertHas("the terminal", await output(...run), weighty);
    if (weighty.length < findings.length) assertHas("the terminal with -v", await output(...run, "-v"), findings);

    assertHas("JUnit", await textOfXml(page, readFileSync(junit, "utf8")), findings);
  });
}

/** Returns what the program prints, whatever its verdict. */
function output(...args: string[]): Promise<string> {
  return new Promise((resolve) => execFile(PROGRAM, args, { maxBuffer: 1 << 28 }, (_, stdout) => resolve(stdout)));
}

/** Returns the attributes and the texts of a document. */
function textOfXml(page: Page, xml: string): Promise<string> {
  return page.evaluate((source) => {
    const root = new DOMParser().parseFromString(source, "text/xml").documentElement;
    const attributes = [...root.querySelectorAll("*")].flatMap((element) => [...element.attributes]);
    return [root.textContent, ...attributes.map(({ value }) => value)].join("\n");
  }, xml);
}

function assertHas(where: string, text: string, findings: readonly FilmFinding[]): void {
  // Each output breaks its lines elsewhere, even within a word.
  const squeezed = (words: string) => words.replace(/\s+/g, "");
  const all = squeezed(text);

  const parts = findings.flatMap(({ claim, cause, fix }) => [claim, cause ?? "", fix?.text ?? "", fix?.command ?? ""]);
  const missing = parts.filter((part) => !all.includes(squeezed(part)));
  assert.deepEqual(missing, [], `${where} lacks: ${missing.join("\n")}`);
}

test("a failed run opens at its error, with the verdict and the fix on the first screen", { skip }, async () => {
  const { page, problems } = await reopen(browser, pageOfRun("../examples/orders.json", "--seed", "3"));
  const fix = page.locator(".finding[data-severity=error] dd", { hasText: "acks=all" }).last();
  assert.match(await page.locator(".run-verdict").innerText(), /^VIOLATION/);

  for (const size of [LAPTOP, PHONE]) {
    await page.setViewportSize(size);
    await assertFits(page);
    const [box, panel] = await Promise.all([fix.boundingBox(), page.getByRole("tabpanel").boundingBox()]);
    assert.ok(box !== null && panel !== null);
    assert.ok(box.y + box.height <= Math.min(size.height, panel.y + panel.height), `${size.width} pixels wide`);
  }
  assert.deepEqual([...problems, ...(await seriousViolations(page))], []);
});

test("the arrow keys stop at each of two broken invariants, and both are marked", { skip }, async () => {
  const invariant = (topic: string) => ({
    name: `${topic} has two copies`,
    always: { partition: `${topic}-0`, isr_size: 2 },
  });
  const bounce = (broker: string) => [{ kill: broker }, { wait: "12s" }, { start: broker }, { wait: "5s" }];
  const file = scenarioFile({
    cluster: { brokers: 4 },
    topics: [
      { name: "orders", assignment: [[1, 2]] },
      { name: "audit", assignment: [[3, 4]] },
    ],
    invariants: [invariant("orders"), invariant("audit")],
    steps: [{ wait: "2s" }, ...bounce("broker-2"), ...bounce("broker-4")],
  });
  const { page } = await reopen(browser, pageOfRun(file, "--seed", "7"));
  assert.match(await pane(page), /^error: "orders has two copies"/);
  assert.doesNotMatch(await pane(page), /audit has two copies/);
  assert.equal(await page.locator(".picture .finding-mark.bad").count(), 2);

  const firstLines: string[] = [];
  for (let stop = 0; stop < 6; stop++) {
    await page.keyboard.press("ArrowRight");
    firstLines.push((await pane(page)).split("\n")[0]);
  }
  assert.match(firstLines.join("\n"), /^error: "audit has two copies"/m);
});

test("a quiz gives away neither the verdict nor a later finding", { skip }, async () => {
  const { page } = await reopen(browser, pageOfRun("unclean-election", "--seed", "7"));
  const hints = page.locator(".run-verdict, .picture .finding-mark, .finding");
  assert.ok((await hints.count()) > 2);

  await page.keyboard.press("l");
  await page.getByRole("tab", { name: "Quiz" }).waitFor();
  assert.equal(await hints.count(), 0);
});

test("a film of an earlier build, which has no findings, shows its violations and outages", async () => {
  const outages = [{ from: 0, to: 1, summary: "shop was stalled", causes: ["no leader"], remedy: "a shorter timeout" }];
  const film = { ...loadFilm("unclean-election"), findings: undefined, outages };
  const { page, problems } = await reopen(browser, pageWith(film));
  await page.locator(".run-verdict", { hasText: "PASS" }).click();
  assert.match(await pane(page), /allowed: lost-write on purchases-0.*outage: shop was stalled.*a shorter timeout/s);
  assert.deepEqual(problems, []);
});
