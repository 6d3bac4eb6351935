/** Tests the page of a program's mistake, with the film of `early_commit.py` under the fault `kill-in-outage`. */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { assertFits, launch, loadFilm, pageWith, reopen, seriousViolations, showTab } from "./browser.ts";

const film = loadFilm("early-commit");
let browser: Browser;

before(async () => {
  browser = await launch();
});
after(() => browser?.close());

const clock = (page: Page) => page.locator(".player output").innerText();

test("the page opens on the mistake, and the arrow keys follow the input", async () => {
  const { page, problems } = await reopen(browser, pageWith(film));
  await page.setViewportSize({ width: 1280, height: 720 });
  await assertFits(page);
  assert.equal(
    await page.locator(".summary").innerText(),
    "shop-38 has no result: early_commit committed the offset too early.",
  );
  assert.match(await clock(page), /^5\.0/);
  assert.match((await page.locator(".stage").textContent()) ?? "", /committed 10/);
  const labels = await page.locator(".program-lane text").allTextContents();
  assert.deepEqual(
    labels.map((label) => label.split(/\W/)[0]),
    ["fetched", "sent", "refused", "committed", "sent", "refused", "killed"],
  );
  assert.doesNotMatch(await page.locator(".page").innerText(), /none lost|all present|no commit seen/);
  assert.deepEqual(await seriousViolations(page), []);
  for (const step of [/sends the result again/, /gets NOT_ENOUGH_REPLICAS/, /is killed/]) {
    await page.keyboard.press("ArrowRight");
    assert.match(await page.locator(".headline .detail").innerText(), step);
  }
  await page.setViewportSize({ width: 390, height: 844 });
  await assertFits(page);
  assert.deepEqual(problems, []);
});

test("the playhead crosses no label", async () => {
  const { page } = await reopen(browser, pageWith(film));
  await assertFits(page);
  const crossings = await page.evaluate(() => {
    const line = document.querySelector(".playhead") as SVGPathElement;
    const origin = (line.ownerSVGElement as SVGSVGElement).getBoundingClientRect();
    const { x } = line.getBBox();
    return Array.from(document.querySelectorAll("[data-labels] text"), (text) => text.getBoundingClientRect())
      .filter(({ left, right }) => left < origin.x + x && origin.x + x < right)
      .map(({ top, height }) => line.isPointInStroke(new DOMPoint(x, top + height / 2 - origin.y)));
  });
  assert.deepEqual([...new Set(crossings)], [false]);
});

test("following the input goes on into the program", async () => {
  const { page } = await reopen(browser, `${pageWith(film)}#follow=shop-38`);
  assert.match(
    await page.locator(".journey").innerText(),
    /sends shop-38.*fetches shop-38.*commits offset 10.*is killed/s,
  );
  assert.equal(await page.locator(".program-lane").count(), 1);
});

test("100,000 lines of output can be searched, stay text, and seek", async () => {
  const lines = Array.from({ length: 100_000 }, (_, index) => `<img src=x> Line (${index})`);
  const table = {
    at: lines.map(() => 500),
    process: lines.map(() => 0),
    stream: lines.map((_, index) => Number(index % 90_000 === 0)),
  };
  const { page, problems } = await reopen(browser, pageWith({ ...film, output: { table, lines, omitted: 7 } }));
  await showTab(page, "Output");
  const pane = page.locator(".program-output");
  assert.equal(await pane.locator("li").count(), 100);
  assert.match(await pane.innerText(), /7 later lines cannot be shown.*10,001 to 10,100 of 100,000 lines/s);
  await pane.getByLabel("Stream").selectOption("stderr");
  await pane.getByRole("button", { name: "Last", exact: true }).click();
  assert.equal(await pane.getByRole("status").innerText(), "9,901 to 10,000 of 10,000 lines");
  await pane.getByRole("searchbox").fill("line (95999");
  assert.equal(await pane.locator("li").textContent(), "48.000 s stderr <img src=x> Line (95999)");
  await pane.locator("li button").click();
  assert.equal(await clock(page), "48.00 s");
  assert.deepEqual([...problems, ...(await seriousViolations(page))], []);
});
