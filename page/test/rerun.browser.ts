/** Tests of running scenarios in the page: the glue to WebAssembly with a mock module, and all else with a simulator. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { assertFits, launch, open, pageWithModule, seriousViolations, showTab } from "./browser.ts";
import { buildFilm, KILLED } from "./film.ts";
import { mockModule } from "./module.ts";
import { assertSavedRunRepeats, closeSimulator, digest, openSimulator } from "./simulator.ts";

const FIRST_LAB = "b3637fc1d75647cbaec38a7cdf2688798a";

let browser: Browser;

before(async () => {
  browser = await launch();
});
after(() => Promise.all([browser?.close(), closeSimulator()]));

const button = (page: Page, name: string | RegExp) => page.getByRole("button", { name, exact: true });

test("a page without a film simulates one, and an edited run is compared with it", async () => {
  const text = '{\n  "title": "A test",\n  "steps": [\n    { "wait": "10s" }\n  ]\n}';
  const first = { ...buildFilm({ facts: KILLED }), scenario: { name: "test", title: "A test", seed: 7, text } };
  const scenarios = JSON.stringify([{ folder: "labs", name: "test", text }]);
  const page = await openWith({ run: JSON.stringify(first), scenarios });
  await showTab(page, "Scenario");
  await button(page, "Add this step").press("Enter");
  assert.deepEqual(JSON.parse(await page.getByRole("textbox", { name: "Scenario" }).inputValue()).steps, [
    { wait: "10s" },
    { kill: "broker-1" },
  ]);
  await button(page, "Run it").press("Enter");
  await page.getByText("The two runs are the same.").waitFor();
  // The mock has no sessions, like a stale module that was given to `--simulator`.
  await button(page, "Free play").press("Enter");
  await page.getByRole("alert").getByText("older than the page").waitFor();
});

test("a page with a film of the first lab lists the simulator's labs", async () => {
  const scenarios = JSON.stringify(["one", "other"].map((name) => ({ folder: "labs", name, text: "{}" })));
  const { page } = await open(browser, pageWithModule(mockModule({ run: "", scenarios }), "kill-broker-1"));
  await page.getByRole("option", { name: "other", exact: true }).waitFor({ state: "attached" });
});

test("shows a crash of the simulator", async () => {
  const scenarios = JSON.stringify([{ folder: "labs", name: "test", text: "{}" }]);
  const crashed = await openWith({ run: '{"crash":"an assertion failed"}', scenarios });
  assert.match(await crashed.getByRole("alert").innerText(), /an assertion failed/);
});

async function openWith(responses: { run: string; scenarios: string }): Promise<Page> {
  const { page, problems } = await open(browser, pageWithModule(mockModule(responses)));
  assert.deepEqual(problems, []);
  return page;
}

test("the first lab has the program's digest, stays after an error, and is recognised as a saved run", async () => {
  const { page, problems } = await openSimulator(browser);
  assert.equal(await digest(page), FIRST_LAB);
  await showTab(page, "Scenario");
  await page.getByRole("textbox", { name: "Scenario" }).fill('{\n  "cluster": { "brokerz": 3 }\n}');
  await button(page, "Run it").press("Enter");
  assert.match(await page.getByRole("alert").filter({ hasText: "brokerz" }).innerText(), /\^/);
  assert.equal(await digest(page), FIRST_LAB);

  const head = `// highwater run it.json --seed 7\n// digest ${FIRST_LAB}\n`;
  const buffer = Buffer.from(head + readFileSync("../scenarios/labs/kill-broker-1.json", "utf8"));
  const file = { name: "kill-broker-1-homework.json", mimeType: "application/json", buffer };
  await page
    .getByLabel(/^Open a saved run/)
    .first()
    .setInputFiles(file);
  await page.getByText("the digest is the same").waitFor();
  const onKafka = Buffer.from(String(buffer).replace("--seed 7", "--seed 7 --kafka 4.3.1"));
  await page
    .getByLabel(/^Open a saved run/)
    .first()
    .setInputFiles({ ...file, buffer: onKafka });
  await page.getByText("a run on Apache Kafka, which this page cannot run").waitFor();

  const chooser = page.getByLabel(/^Open a saved run/).first();
  const ofPowerShell = `\ufeff${buffer}`.replaceAll("\n", "\r\n");
  await chooser.setInputFiles({ ...file, buffer: Buffer.from(ofPowerShell, "utf16le") });
  await page.getByText("the digest is the same").waitFor();
  await chooser.setInputFiles({ ...file, buffer: Buffer.from(`${head}// Café\n{}`, "latin1") });
  await page.getByRole("alert").filter({ hasText: "homework.json:3: found bytes that are not UTF-8" }).waitFor();

  await page
    .getByRole("banner")
    .getByRole("combobox", { name: "Lab" })
    .selectOption({ label: "acks-1-loses: acks=1 can lose acknowledged messages" });
  await page.getByText("highwater run acks-1-loses --seed 7").waitFor();
  assert.deepEqual(problems, []);
});

test("the editor's error is in view, and its draft survives a change of the tab", async () => {
  const { page, problems } = await openSimulator(browser);
  const editor = page.getByRole("textbox", { name: "Scenario" });
  const draft = '{\n  "cluster": { "brokerz": 3 }\n}';
  for (const size of [
    { width: 1280, height: 720 },
    { width: 390, height: 844 },
  ]) {
    await page.setViewportSize(size);
    await showTab(page, "Scenario");
    await editor.fill(draft);
    await button(page, "Run it").press("Enter");
    await page.waitForFunction(() => {
      const box = document.querySelector(".run-error")?.getBoundingClientRect();
      return box !== undefined && box.top > -1 && box.bottom <= innerHeight;
    });

    await showTab(page, "Data");
    await showTab(page, "Scenario");
    assert.equal(await editor.inputValue(), draft);
  }
  assert.deepEqual(problems, []);
});

test("acks=all is one click: two runs stand side by side, with a sentence on their difference", async () => {
  const { page, problems } = await openSimulator(browser, "lab=acks-1-loses");
  const original = await digest(page);
  await showTab(page, "What if");
  const acks = page.getByRole("group", { name: "acks", exact: true });
  await acks.getByRole("button", { name: "all" }).press("Enter");
  await page.getByText(/^PASS in both runs: 0 messages lost instead of 500/).waitFor();
  const rows = await page.getByRole("table", { name: "Comparison" }).getByRole("row").allInnerTexts();
  assert.match(rows[1], /^verdict\s+PASS\s+PASS$/);
  // acks=all also turns idempotence on, so the first message waits for a producer id.
  await button(page, /^They part at 0\.01\d s$/).waitFor();
  await page.getByRole("region", { name: "The run before" }).getByText("Before: acks=1").waitFor();
  await page.getByRole("region", { name: "The new run" }).getByText("Now: acks=all").waitFor();
  assert.equal(await button(page, "acks-all").count(), 1);
  assert.deepEqual(await seriousViolations(page), []);
  await assertFits(page);
  await assertSavedRunRepeats(page, "acks-1-loses");

  // The address has the change, so a reload gives both runs again.
  const changed = await digest(page);
  await page.waitForFunction(() => location.hash.includes("what_if="));
  await page.reload();
  await page.getByRole("region", { name: "The run before" }).waitFor();
  assert.equal(await digest(page), changed);

  await showTab(page, "What if");
  await acks.getByRole("button", { name: "1" }).press("Enter");
  assert.equal(await digest(page), original);
  await button(page, "acks-all").press("Enter");
  await page.getByText(/^Now: variant acks-all/).waitFor();
  assert.match(
    await page.locator(".reproduce").innerText(),
    /^highwater run acks-1-loses --seed 7 --variant acks-all$/,
  );
  assert.deepEqual(problems, []);
});

test("a switch and an added fault keep the faults of chaos, and a broken invariant comes first", async () => {
  const scenario = {
    cluster: { brokers: 3 },
    topics: [{ name: "orders", replication_factor: 3, config: { "min.insync.replicas": 2 } }],
    clients: { shop: { producer: { topic: "orders", rate: "10/s" } } },
    invariants: [{ name: "shop waits briefly", always: { client: "shop", longest_outage: "10s" } }],
    steps: [{ wait: "2s" }, { chaos: { for: "60s", faults: { kill: 1 }, keep: { quorum: true, min_isr: true } } }],
  };
  const { page, problems } = await openSimulator(browser);
  await showTab(page, "Scenario");
  const file = { name: "chaos.json", mimeType: "application/json", buffer: Buffer.from(JSON.stringify(scenario)) };
  await page
    .getByLabel(/^Open a saved run/)
    .first()
    .setInputFiles(file);
  await page.getByText(/^highwater run chaos/).waitFor();

  await showTab(page, "What if");
  const faults = page.getByRole("row", { name: /^faults applied/ }).getByRole("cell");
  await page.getByRole("group", { name: "min.insync.replicas" }).getByRole("button", { name: "3" }).press("Enter");
  await page.getByText(/^PASS becomes VIOLATION: "shop waits briefly" is broken/).waitFor();
  const [before, now] = await faults.allInnerTexts();
  assert.equal(now, before);

  await page.getByRole("region", { name: "What if" }).getByRole("button", { name: "shop" }).press("Enter");
  await button(page, "dies").press("Enter");
  await page.getByText("What if shop dies, and min.insync.replicas=3?").waitFor();
  assert.deepEqual(await faults.allInnerTexts(), [before, String(Number(before) + 1)]);
  await assertFits(page);
  assert.deepEqual(problems, []);
});
