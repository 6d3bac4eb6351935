/** End-to-end test by keyboard alone, against a real simulator: each control is reached with Tab. */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Locator, Page } from "playwright-core";
import { launch } from "./browser.ts";
import { assertSavedRunRepeats, closeSimulator, digest, openSimulator } from "./simulator.ts";

let browser: Browser;

before(async () => {
  browser = await launch();
});
after(() => Promise.all([browser?.close(), closeSimulator()]));

/** Presses Tab until the target has focus, and then Enter. */
async function activate(page: Page, target: Locator): Promise<void> {
  const element = await target.elementHandle();
  for (let presses = 0; presses < 200; presses++) {
    if (await element?.evaluate((element) => element === document.activeElement)) return page.keyboard.press("Enter");
    await page.keyboard.press("Tab");
  }
  assert.fail(`Tab does not lead to ${target}`);
}

const press = (page: Page, name: string | RegExp) => activate(page, page.getByRole("button", { name, exact: true }));

test("a lab is branched twice by keyboard, parts from its source at the fault, and is taken back", async () => {
  const { page, problems } = await openSimulator(browser, "lab=kill-broker-1&t=5");
  const original = await digest(page);

  // The timelines of the two runs differ only after the kill at 10 s, but messages wait from the cut on.
  await activate(page, page.getByRole("button", { description: /^broker-2, running/ }));
  const items = await page.getByRole("menuitem").allInnerTexts();
  for (let item = 0; item < items.indexOf("Cut from broker-1"); item++) await page.keyboard.press("ArrowDown");
  await page.keyboard.press("Enter");
  await page.getByText("What if broker-2 is cut off from broker-1?").waitFor();
  await page.getByRole("button", { name: "They part at 5.000 s" }).waitFor();
  await press(page, "Take it back");
  assert.equal(await digest(page), original);

  for (let stop = 0; stop < 5 && !(await page.locator(".summary").innerText()).includes("dead"); stop++) {
    await page.keyboard.press("ArrowRight");
  }
  await page.keyboard.press("w");
  await activate(page, page.getByRole("region", { name: "What if" }).getByRole("button", { name: "broker-2" }));
  await press(page, /^dies instead of broker-1/);
  await page.getByText("What if broker-2 dies instead of broker-1?").waitFor();
  await page.getByRole("region", { name: "The new run" }).getByText("But broker 2 is dead.").waitFor();
  await assertSavedRunRepeats(page);

  // The address holds the changed scenario, so a reload gives the same run.
  const branched = await digest(page);
  await page.waitForFunction(() => location.hash.includes("text="));
  await page.reload();
  assert.equal(await digest(page), branched);
  assert.deepEqual(problems, []);
});
