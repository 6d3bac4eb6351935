/** Tests the page of a run on Apache Kafka, with a film of Highwater's own nodes that is marked as one. */

import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { assertFits, download, launch, loadFilm, open, pageWith, showTab } from "./browser.ts";

const OPTION = String.raw`--kafka-home '/opt/Ann'\''s kafka'`;
const own = loadFilm("unclean-election");
const film = {
  ...own,
  kafka: { version: "4.3.1", skipped_checkers: ["ValidHighWatermark"] },
  digest: "b300",
  reproduce: `${own.reproduce} ${OPTION}`,
  outages: [{ from: 0, to: 1, summary: "shop was stalled", causes: [], remedy: null }],
};
let browser: Browser;

before(async () => {
  browser = await launch();
});
after(() => browser?.close());

test("a run on Apache Kafka says so, and is never taken for one on Highwater's own nodes", async () => {
  const url = pageWith(film);
  appendFileSync(new URL(url), '<script type="application/x-highwater-module">#####</script>');
  const { page, problems } = await open(browser, `${url}#t=1000`, { viewport: { width: 1280, height: 720 } });
  await assertFits(page);
  assert.match(await page.getByRole("banner").innerText(), /Apache Kafka 4\.3\.1\s+seed 7/);
  assert.equal(await page.getByRole("button", { name: "Free play" }).count(), 0);
  assert.match(await page.getByRole("tabpanel").innerText(), /outage: shop was stalled.*not run: ValidHighWatermark/s);
  await showTab(page, "Data");
  assert.match(await page.getByRole("tabpanel").innerText(), /did not run: ValidHighWatermark/);

  await showTab(page, "What if");
  assert.doesNotMatch(await page.getByRole("tabpanel").innerText(), /highwater ui/);
  await page.locator(".what-if").getByRole("button", { name: "broker-3" }).click();
  await page.locator(".what-if .row").last().getByRole("button").first().click();
  assert.ok((await page.locator(".what-if pre").innerText()).includes(`--seed 7 ${OPTION} --html`));

  const homework = await download(page, "Save the run");
  assert.ok(readFileSync(homework, "utf8").includes(`--seed 7 ${OPTION}\n`));
  assert.deepEqual(problems, []);
});
