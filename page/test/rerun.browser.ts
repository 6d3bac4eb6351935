/**
 * Tests of running scenarios in the page. Those that need the real simulator are skipped until `page/build-wasm` has
 * run.
 */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { AxeBuilder } from "@axe-core/playwright";
import type { Browser, Page } from "playwright-core";
import { launch, MODULE, open, pageWithModule } from "./browser.ts";
import { buildFilm, KILLED } from "./film.ts";
import { mockModule } from "./module.ts";

const skip = existsSync(MODULE) ? false : `there is no ${MODULE}: page/build-wasm builds it`;

let browser: Browser;
let url = "";

before(async () => {
  browser = await launch();
  if (skip === false) url = pageWithModule(MODULE);
});
after(() => browser?.close());

const digest = (page: Page) => page.getByRole("contentinfo").locator("code").last().innerText();

test("a page without a film simulates one, and an edited run is compared with it", async () => {
  const text = '{\n  "title": "A test",\n  "steps": [\n    { "wait": "10s" }\n  ]\n}';
  const first = { ...buildFilm({ facts: KILLED }), scenario: { name: "test", title: "A test", seed: 7, text } };
  const scenarios = JSON.stringify([{ folder: "labs", name: "test", text }]);
  const page = await openWith({ run: JSON.stringify(first), scenarios });
  assert.equal(await page.locator(".summary").innerText(), "In sync: 2 and 3. 1 is out.");
  await page.getByText("Change it, and run it again").press("Enter");
  await page.getByRole("button", { name: "Add this step" }).press("Enter");
  assert.deepEqual(JSON.parse(await page.getByLabel("Scenario").inputValue()).steps, [
    { wait: "10s" },
    { kill: "broker-1" },
  ]);
  await page.getByRole("button", { name: "Run it" }).press("Enter");
  assert.match(await page.getByRole("region", { name: "The run before" }).innerText(), /Both runs tell the same/);
});

test("shows the simulator's rejection or crash", async () => {
  const refused = { text: "no such field", line: 1, column: 2, shown: "error: no such field\n  ^" };
  const scenarios = JSON.stringify([{ folder: "labs", name: "test", text: "{}" }]);
  const page = await openWith({ run: JSON.stringify({ refused }), scenarios });
  assert.match(await page.getByRole("alert").innerText(), /no such field/);
  const crashed = await openWith({ run: '{"crash":"an assertion failed"}', scenarios });
  assert.match(await crashed.getByRole("alert").innerText(), /an assertion failed/);
});

async function openWith(responses: { run: string; scenarios: string }): Promise<Page> {
  const { page, problems } = await open(browser, pageWithModule(mockModule(responses)));
  assert.deepEqual(problems, []);
  return page;
}

test("a page without a film runs the first lab, with the program's digest", { skip }, async () => {
  const { page, problems } = await open(browser, url);
  assert.equal(await page.locator(".summary").innerText(), "In sync: 2 and 3. 1 is out.");
  assert.equal(await digest(page), "b3dbbeab983a1e388d71fec2c2503fdf0d");
  assert.deepEqual(problems, []);
});

test("a scenario error is shown with its location and keeps the current run", { skip }, async () => {
  const { page } = await open(browser, url);
  await page.getByText("Change it, and run it again").press("Enter");
  await page.getByLabel("Scenario").fill('{\n  "cluster": { "brokerz": 3 }\n}');
  await page.getByRole("button", { name: "Run it" }).press("Enter");
  const message = page.getByRole("alert").filter({ hasText: "brokerz" });
  await message.waitFor();
  assert.match(await message.innerText(), /\^/);
  assert.equal(await digest(page), "b3dbbeab983a1e388d71fec2c2503fdf0d");
});

test("a branch can be shared as a link and undone", { skip }, async () => {
  const { page, problems } = await open(browser, url);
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
  // The URL contains the changed scenario, so it reproduces the run.
  await page.waitForFunction(() => location.hash.includes("text="));
  const linked = await open(browser, page.url());
  await linked.page.getByText("What if broker-2 dies instead of broker-1?").waitFor();
  assert.equal(await digest(linked.page), branched);
  await page.getByRole("button", { name: "take it back" }).press("Enter");
  assert.equal(await digest(page), "b3dbbeab983a1e388d71fec2c2503fdf0d");
  assert.deepEqual([...problems, ...linked.problems], []);
});

test("shows the output of a typed command even if it fails", { skip }, async () => {
  const { page } = await open(browser, url);
  await page.getByRole("button", { name: "a command" }).press("Enter");
  await page.keyboard.type("kafka-topics --bootstrap-server broker-2:9092 --describe --topic nothing");
  await page.keyboard.press("Enter");
  const printed = page.getByRole("region", { name: "On the lab host" });
  await printed.getByText("Topic 'nothing' does not exist as expected").first().waitFor();
});

test("the command field gets focus before the next keystroke", { skip }, async () => {
  const { page } = await open(browser, url);
  const focused = await page.getByRole("button", { name: "a command" }).evaluate(async (button) => {
    (button as HTMLElement).click();
    // Rendering happens in a microtask, so wait without allowing a frame or timer.
    for (let turn = 0; turn < 10; turn++) await null;
    return document.activeElement?.getAttribute("name");
  });
  assert.equal(focused, "line");
});

test("opening homework reports whether its digest matches", { skip }, async () => {
  const { page } = await open(browser, url);
  await page.getByText("Change it, and run it again").press("Enter");
  const text = readFileSync("../scenarios/labs/kill-broker-1.json", "utf8");
  const openHomework = async (digest: string, verdict: string) => {
    const head = `// highwater run it.json --seed 7\n// digest ${digest}\n// answer: Who leads? broker-3 (it was broker-2)\n`;
    const file = {
      name: "kill-broker-1-homework.json",
      mimeType: "application/json",
      buffer: Buffer.from(head + text),
    };
    await page.getByLabel(/^Open homework/).setInputFiles(file);
    const message = page.getByRole("status").filter({ hasText: verdict });
    await message.waitFor();
    return message.innerText();
  };
  assert.match(
    await openHomework("b3dbbeab983a1e388d71fec2c2503fdf0d", "the digest is the same"),
    /Who leads\? broker-3/,
  );
  assert.match(
    await openHomework("b300000000000000000000000000000000", "another run than the one"),
    /Who leads\? broker-3/,
  );
});
