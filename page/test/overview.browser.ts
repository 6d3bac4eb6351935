/** The overview that `highwater sweep --html` writes. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { assertFits, launch, PROGRAM, seriousViolations, skipWithout } from "./browser.ts";

const skip = skipWithout(PROGRAM, existsSync(PROGRAM));

test("an overview is accessible on a phone, and leads to a failed run", { skip }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "highwater-overview-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const args = ["sweep", "acks-1-loses", "--seeds", "1..1", "--set", "/finally/violations=[]", "--html", folder];
  assert.equal(spawnSync(PROGRAM, args).status, 3);
  const browser = await launch();
  t.after(() => browser.close());
  const context = await browser.newContext({ viewport: { width: 390, height: 844 }, offline: true });
  const page = await context.newPage();
  await page.goto(`file://${folder}/index.html`);
  assert.match(await page.getByRole("heading", { level: 1 }).innerText(), /^FAIL 1 of 2 runs/);
  await assertFits(page);
  for (const colorScheme of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme });
    assert.deepEqual(await seriousViolations(page), []);
  }
  await page.getByRole("link", { name: "Open seed 1" }).click();
  await page.locator(".page").waitFor();
});
