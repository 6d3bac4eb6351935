/** What a teacher shows in the page, and passes on as a file. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { after, before, test } from "node:test";
import { gunzipSync } from "node:zlib";
import type { Browser, Page } from "playwright-core";
import { assertFits, download, launch, open, PROGRAM, pageOfRun, scenarioFile } from "./browser.ts";
import { closeSimulator, digest, openShell, openSimulator, startSimulator } from "./simulator.ts";
import { idle } from "./student.ts";

let browser: Browser;

before(async () => {
  browser = await launch();
});
after(() => Promise.all([browser?.close(), closeSimulator()]));

const cluster = (page: Page) => page.getByRole("region", { name: "Cluster", exact: true });
const shown = (page: Page) => page.locator(".summary, .player output, .what-if-banner .difference").allInnerTexts();

async function click(page: Page, ...names: (string | RegExp)[]): Promise<void> {
  for (const name of names) {
    await page.getByRole("button", { name, exact: true }).click();
    await idle(page);
  }
}

async function act(page: Page, target: string, name: string): Promise<void> {
  await cluster(page)
    .getByRole("button", { description: `${target}, ` })
    .click();
  await page.getByRole("menuitem", { name, exact: true }).click();
}

test("clicks lose messages to an unclean election, and the saved page shows them without a server", async (context) => {
  const server = await startSimulator();
  context.after(server.stop);
  const { page, problems } = await openShell(browser, server.url);
  await click(page, "Add a topic", "Add", "More", "Add a producer", "Add", "Wait 10 s");
  for (const broker of ["broker-1", "broker-2", "broker-3"]) {
    await act(page, broker, "Kill");
    await click(page, "Wait 10 s", "Wait 10 s");
  }
  await cluster(page)
    .getByText(/^\d\d wait\s*$/)
    .waitFor();
  await act(page, "broker-1", "Start");
  await click(page, "Wait 10 s", "Unclean election", "Wait 10 s");
  const sentence = await page.getByText(/^This session has lost/).innerText();
  const lost = Number(/\d+/.exec(sentence));
  await cluster(page).getByText(`${lost} lost`, { exact: true }).waitFor();
  await assertFits(page);

  const scenario = await download(page, "Save the run");
  const report = JSON.parse(
    spawnSync(PROGRAM, ["run", scenario, "--seed", "7", "--json"], { encoding: "utf8" }).stdout,
  );
  assert.deepEqual([report.ledger.lost, report.digest], [lost, await digest(page)]);
  const file = await download(page, "Save the page");
  const onScreen = await shown(page);
  await page.close();
  await server.stop();
  const token = /token=(\w+)/.exec(server.url)?.[1];
  assert.ok(token === undefined || !readFileSync(file, "utf8").includes(token));

  const student = await open(browser, `file://${file}`);
  await student.page.getByText(sentence).waitFor();
  await cluster(student.page).getByText(`${lost} lost`, { exact: true }).waitFor();
  assert.deepEqual(await shown(student.page), onScreen);
  assert.deepEqual([...problems, ...student.problems], []);
});

test("min.insync.replicas refuses a producer with acks=all, but not its replacement with acks=1", async () => {
  const { page } = await openShell(browser);
  await click(page, "Add a topic", "Add", "More", "min.insync.replicas");
  await page.getByRole("spinbutton").fill("3");
  await click(page, "Set");
  await act(page, "broker-2", "Stop cleanly");
  await click(page, "Wait 10 s", "More", "Add a producer", "Add", "Wait 10 s");
  await cluster(page)
    .getByRole("button", { description: /^producer-1, .*NOT_ENOUGH_REPLICAS.* 0 acknowledged, acks=all/ })
    .waitFor();
  await act(page, "producer-1", "Stop cleanly");
  await click(page, "More", "Add a producer");
  await page.getByRole("combobox", { name: "acks" }).selectOption("1");
  await click(page, "Add", "Wait 10 s");
  await cluster(page)
    .getByRole("button", { description: /^producer-2, .* 2\d acknowledged, acks=1/ })
    .waitFor();
  await cluster(page)
    .getByRole("img", { name: /^producer-1, stopped/ })
    .waitFor();
});

test("a local link offers a file, which has both runs of a what-if at their moment", async () => {
  const { page } = await openSimulator(browser, "lab=kill-broker-1&t=3");
  await act(page, "broker-2", "Kill");
  await page.getByRole("button", { name: "Take it back" }).waitFor();
  await page.keyboard.press("ArrowRight");
  await click(page, "Copy a link");
  const student = await open(browser, `file://${await download(page, "Save a file to send")}`);
  assert.deepEqual(await shown(student.page), await shown(page));
  await student.page.waitForURL(/#t=/);
  await student.page.reload();
  const copy = await open(browser, `file://${await download(student.page, "Save the page")}`);
  assert.deepEqual(await shown(copy.page), await shown(page));
  assert.deepEqual([...student.problems, ...copy.problems], []);
});

test("a saved session has no password", async () => {
  const { page } = await openShell(browser);
  const user = "--entity-type users --entity-name alice --add-config 'SCRAM-SHA-256=[password=tangerine]'";
  await page
    .getByRole("textbox", { name: "Command" })
    .fill(`kafka-configs --bootstrap-server broker-1:9092 --alter ${user}`);
  await page.keyboard.press("Enter");
  const html = readFileSync(await download(page, "Save the page"), "utf8");
  const film = gunzipSync(Buffer.from(/-film">([^<]+)/.exec(html)?.[1] ?? "", "base64")).toString();
  assert.match(JSON.parse(film).scenario.text, /alice/);
  assert.ok(!(html + film).includes("tangerine"));
});

test("the page of a program gives a scenario with another fault, and a command that runs it", async () => {
  const clients = { service: { program: { command: ["sleep", "1000"] } } };
  const file = scenarioFile({ title: "A program", cluster: { brokers: 3 }, clients, steps: [{ wait: "2s" }] });
  const { page } = await open(browser, pageOfRun(file, "--seed", "7", "--allow-programs"));
  await click(page, "Break something", "broker-2");
  const cwd = dirname(await download(page, "dies"));
  const [, ...args] = (await page.getByRole("tabpanel").locator("pre").innerText()).split(" ");
  const { stdout, stderr } = spawnSync(resolve(PROGRAM), args, { cwd, encoding: "utf8" });
  assert.match(stdout, /kill broker-2/, stderr);
});

test("a wiped disk is drawn empty before its broker starts again", async () => {
  const file = scenarioFile({
    title: "A wiped disk",
    cluster: { brokers: 3 },
    topics: [{ name: "orders", assignment: [[1, 2, 3]] }],
    clients: { shop: { producer: { topic: "orders", rate: "10/s" } } },
    steps: [{ wait: "3s" }, { kill: "broker-2" }, { wipe: "broker-2" }, { wait: "3s" }],
  });
  const { page } = await open(browser, `${pageOfRun(file, "--seed", "7")}#t=4`);
  const log = cluster(page).getByRole("img", { name: /lost on disk, ends at 0$/ });
  await log.waitFor();
  assert.equal(await log.locator(".cv-cell, .cv-stretch").count(), 0);
});

test("the followers of a wiped leader keep their records as committed", async () => {
  const file = scenarioFile({
    title: "A wiped leader",
    cluster: { brokers: 3 },
    topics: [{ name: "orders", assignment: [[1, 2, 3]] }],
    clients: { shop: { producer: { topic: "orders", rate: "10/s" } } },
    steps: [{ wait: "3050ms" }, { kill: "broker-1" }, { wipe: "broker-1" }, { wait: "3s" }],
  });
  const { page } = await open(browser, `${pageOfRun(file, "--seed", "7")}#t=4`);
  await cluster(page)
    .getByRole("img", { name: /still the leader, .* ends at 0$/ })
    .waitFor();
  assert.equal(await cluster(page).locator(".cv-differs, .cv-pending").count(), 0);
  assert.equal(await cluster(page).locator(".cv-stretch.cv-kept").count(), 2);
});
