/** Running again in the page. `page/build-wasm` makes the real simulator; where it was not built, its tests are skipped. */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { AxeBuilder } from "@axe-core/playwright";
import type { Browser, Page } from "playwright-core";
import { launch, MODULE, open, pageWithModule } from "./browser.ts";
import { filmOf, KILLED } from "./film.ts";
import { moduleThat } from "./module.ts";

const skip = existsSync(MODULE) ? false : `there is no ${MODULE}: page/build-wasm builds it`;

let browser: Browser;
let address = "";

before(async () => {
  browser = await launch();
  if (skip === false) address = pageWithModule(MODULE);
});
after(() => browser?.close());

const digest = (page: Page) => page.getByRole("contentinfo").locator("code").last().innerText();

test("without a film, the page asks its simulator for one; changed, the next one stands beside it", async () => {
  const text = '{\n  "title": "A test",\n  "steps": [\n    { "wait": "10s" }\n  ]\n}';
  const first = { ...filmOf({ facts: KILLED }), scenario: { name: "test", title: "A test", seed: 7, text } };
  const scenarios = JSON.stringify([{ folder: "labs", name: "test", text }]);
  const page = await openWith({ run: JSON.stringify(first), scenarios });
  assert.equal(await page.locator(".said").innerText(), "In sync: 2 and 3. 1 is out.");
  await page.getByText("Change it, and run it again").press("Enter");
  await page.getByRole("button", { name: "Add this step" }).press("Enter");
  assert.deepEqual(JSON.parse(await page.getByLabel("Scenario").inputValue()).steps, [
    { wait: "10s" },
    { kill: "broker-1" },
  ]);
  await page.getByRole("button", { name: "Run it" }).press("Enter");
  assert.match(await page.getByRole("region", { name: "The run before" }).innerText(), /Both runs tell the same/);
});

test("a simulator that gives no film says why", async () => {
  const refused = { text: "no such field", line: 1, column: 2, shown: "error: no such field\n  ^" };
  const scenarios = JSON.stringify([{ folder: "labs", name: "test", text: "{}" }]);
  const page = await openWith({ run: JSON.stringify({ refused }), scenarios });
  assert.match(await page.getByRole("alert").innerText(), /no such field/);
  const crashed = await openWith({ run: '{"crash":"an assertion failed"}', scenarios });
  assert.match(await crashed.getByRole("alert").innerText(), /an assertion failed/);
});

async function openWith(answers: { run: string; scenarios: string }): Promise<Page> {
  const { page, complaints } = await open(browser, pageWithModule(moduleThat(answers)));
  assert.deepEqual(complaints, []);
  return page;
}

test("a page without a film runs the first lab, with the program's digest", { skip }, async () => {
  const { page, complaints } = await open(browser, address);
  assert.equal(await page.locator(".said").innerText(), "In sync: 2 and 3. 1 is out.");
  assert.equal(await digest(page), "b30e37a02a3d68e73d11eb694793a607a8");
  assert.deepEqual(complaints, []);
});

test("a mistake in a scenario is shown with its place, and the page stays as it was", { skip }, async () => {
  const { page } = await open(browser, address);
  await page.getByText("Change it, and run it again").press("Enter");
  await page.getByLabel("Scenario").fill('{\n  "cluster": { "brokerz": 3 }\n}');
  await page.getByRole("button", { name: "Run it" }).press("Enter");
  const said = page.getByRole("alert").filter({ hasText: "brokerz" });
  await said.waitFor();
  assert.match(await said.innerText(), /\^/);
  assert.equal(await digest(page), "b30e37a02a3d68e73d11eb694793a607a8");
});

test("a link leads to the same changed run, and what was changed can be taken back", { skip }, async () => {
  const { page, complaints } = await open(browser, address);
  await page.getByRole("slider", { name: "Time" }).press("Home");
  await page.keyboard.press("ArrowRight");
  const whatIf = page.getByRole("region", { name: "What if" });
  await whatIf.getByRole("button", { name: "broker-2", exact: true }).press("Enter");
  await whatIf.getByRole("button", { name: /^dies instead of broker-1/ }).press("Enter");
  await page.getByText("What if broker-2 dies instead of broker-1?").waitFor();
  const before = page.getByRole("region", { name: "The run before" });
  assert.match(await before.innerText(), /They part at\s*10\.0.*But 1 is dead\./s);
  await whatIf.getByRole("button", { name: "broker-3", exact: true }).press("Enter");
  const { violations } = await new AxeBuilder({ page }).analyze();
  const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
  assert.deepEqual(serious, []);
  const branched = await digest(page);
  // The address holds the changed scenario: whoever gets it sees the same run.
  await page.waitForFunction(() => location.hash.includes("text="));
  const linked = await open(browser, page.url());
  await linked.page.getByText("What if broker-2 dies instead of broker-1?").waitFor();
  assert.equal(await digest(linked.page), branched);
  await page.getByRole("button", { name: "take it back" }).press("Enter");
  assert.equal(await digest(page), "b30e37a02a3d68e73d11eb694793a607a8");
  assert.deepEqual([...complaints, ...linked.complaints], []);
});

test("a command is typed as in a lab sheet, and what it prints is there, even if it fails", { skip }, async () => {
  const { page } = await open(browser, address);
  await page.getByRole("button", { name: "a command" }).press("Enter");
  await page.keyboard.type("kafka-topics --bootstrap-server broker-2:9092 --describe --topic nothing");
  await page.keyboard.press("Enter");
  const printed = page.getByRole("region", { name: "On the lab host" });
  await printed.getByText("Topic 'nothing' does not exist as expected").first().waitFor();
});

test("keys that are pressed right after a button arrive in the field that it opened", { skip }, async () => {
  const { page } = await open(browser, address);
  const focused = await page.getByRole("button", { name: "a command" }).evaluate(async (button) => {
    (button as HTMLElement).click();
    // The page draws in a microtask. No frame comes in between, and no timer.
    for (let turn = 0; turn < 10; turn++) await null;
    return document.activeElement?.getAttribute("name");
  });
  assert.equal(focused, "line");
});

test("homework is opened with one click, and its digest tells whether it is the same run", { skip }, async () => {
  const { page } = await open(browser, address);
  await page.getByText("Change it, and run it again").press("Enter");
  const text = readFileSync("../scenarios/labs/kill-broker-1.json", "utf8");
  const hand = async (digest: string, verdict: string) => {
    const head = `// highwater run it.json --seed 7\n// digest ${digest}\n// answer: Who leads? broker-3 (it was broker-2)\n`;
    const file = {
      name: "kill-broker-1-homework.json",
      mimeType: "application/json",
      buffer: Buffer.from(head + text),
    };
    await page.getByLabel(/^Open homework/).setInputFiles(file);
    const said = page.getByRole("status").filter({ hasText: verdict });
    await said.waitFor();
    return said.innerText();
  };
  assert.match(await hand("b30e37a02a3d68e73d11eb694793a607a8", "the digest is the same"), /Who leads\? broker-3/);
  assert.match(await hand("b300000000000000000000000000000000", "another run than the one"), /Who leads\? broker-3/);
});
