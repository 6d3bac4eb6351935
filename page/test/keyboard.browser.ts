/**
 * End-to-end test by keyboard alone: each control is reached with Tab. Needs the simulator from `page/build-wasm` and
 * the binary, whose digests must match.
 */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser, Locator, Page } from "playwright-core";
import { launch, MODULE, open, PROGRAM, pageWithModule } from "./browser.ts";

const missing = [MODULE, PROGRAM].filter((file) => !existsSync(file));
const skip = missing.length > 0 && `there is no ${missing.join(" and no ")}`;

let browser: Browser;

before(async () => {
  browser = await launch();
});
after(() => browser?.close());

/** Presses Tab until the target has focus. */
async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor();
  for (let presses = 0; presses < 300; presses++) {
    if (await target.evaluate((element) => element === document.activeElement)) return;
    await page.keyboard.press("Tab");
  }
  assert.fail(`Tab does not lead to ${target}`);
}

async function press(page: Page, name: string | RegExp): Promise<void> {
  await tabTo(page, page.getByRole("button", { name, exact: typeof name === "string" }));
  await page.keyboard.press("Enter");
}

async function expand(page: Page, title: string): Promise<void> {
  await tabTo(page, page.locator("summary", { hasText: title }));
  await page.keyboard.press("Enter");
}

const headline = (page: Page) => page.locator(".summary").innerText();
const digest = (page: Page) => page.getByRole("contentinfo").locator("code").last().innerText();

/** Reads the leader and ISR of `purchases-0` from the partition table. */
async function leaderAndIsr(page: Page): Promise<string> {
  const table = page.getByRole("table", { name: /^Partitions at/ });
  const headings = await table.getByRole("columnheader").allInnerTexts();
  const cells = await table.getByRole("row", { name: "purchases-0" }).locator("th, td").allInnerTexts();
  return ["Leader", "ISR"].map((head) => `${head} ${cells[headings.indexOf(head)]}`).join(", ");
}

test("a lab can be traced, edited, branched and saved by keyboard, and the binary reproduces it", {
  skip,
}, async () => {
  const { page, problems } = await open(browser, pageWithModule(MODULE, "unclean-election"));

  // Follow a lost message to its truncation.
  assert.equal(await headline(page), "378 acknowledged messages are gone.");
  await tabTo(page, page.getByRole("searchbox", { name: "Follow a message" }));
  await page.keyboard.type("shop-250\n");
  await press(page, /broker-1 cuts it off/);
  assert.equal(await page.getByRole("status").first().innerText(), "25.97 s");
  await page.keyboard.press("Escape");

  // Another lab, with seed 7.
  await expand(page, "Change it, and run it again");
  const labs = page.getByRole("combobox", { name: "Lab" });
  // The list of labs comes from the simulator, which starts only now.
  await labs.locator("option", { hasText: "kill-broker-1" }).waitFor({ state: "attached" });
  await tabTo(page, labs);
  await page.keyboard.type("kill-broker-1");
  await tabTo(page, page.getByRole("textbox", { name: "Seed" }));
  await page.keyboard.type("7");
  await press(page, "Run it");
  await page.getByRole("heading", { name: "Kill broker-1 and watch the ISR shrink" }).waitFor();
  assert.equal(await digest(page), "b3dbbeab983a1e388d71fec2c2503fdf0d");

  // Before the kill, while the dead broker is still in sync, after the shrink, after the return.
  await expand(page, "Topics and replicas");
  await tabTo(page, page.getByRole("slider", { name: "Time" }));
  await page.keyboard.press("Home");
  const seen: string[] = [];
  for (let moment = 0; moment < 4; moment++) {
    seen.push(`${await headline(page)} ${await leaderAndIsr(page)}`);
    await page.keyboard.press("ArrowRight");
  }
  assert.deepEqual(seen, [
    "In sync: 1, 2 and 3. Leader 1, ISR 1,2,3",
    "In sync: 1, 2 and 3. But 1 is dead. Leader 1, ISR 1,2,3",
    "In sync: 2 and 3. 1 is out. Leader 2, ISR 2,3",
    "In sync: 1, 2 and 3. Leader 2, ISR 1,2,3",
  ]);

  // What if all three had to be in sync? Then two are not enough.
  await tabTo(page, page.getByRole("textbox", { name: /^Other values/ }));
  await page.keyboard.type("/topics/0/config/min.insync.replicas=3");
  await press(page, "Run it");
  const compared = page.getByRole("region", { name: "The run before" });
  await compared.waitFor();
  assert.match(await compared.innerText(), /without .*min\.insync\.replicas=3.*They part at/s);

  // Back to the kill, and another broker dies instead.
  await tabTo(page, page.getByRole("slider", { name: "Time" }));
  await page.keyboard.press("Home");
  await page.keyboard.press("ArrowRight");
  assert.equal(await headline(page), "In sync: 1, 2 and 3. But 1 is dead.");
  await press(page, "broker-2");
  await press(page, /^dies instead of broker-1/);
  await page.getByText("What if broker-2 dies instead of broker-1?").waitFor();
  assert.equal(await headline(page), "In sync: 1, 2 and 3. But 2 is dead.");

  const download = page.waitForEvent("download");
  await press(page, "save the run");
  const file = await (await download).path();
  const report = spawnSync(PROGRAM, ["run", file, "--seed", "7", "--json"], { encoding: "utf8", maxBuffer: 1 << 28 });
  assert.equal(JSON.parse(report.stdout).digest, await digest(page));
  assert.deepEqual(problems, []);
});
