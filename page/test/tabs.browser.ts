/** The tabs of a chapter, with a simulator behind them. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname } from "node:path";
import { after, afterEach, test } from "node:test";
import type { BrowserContextOptions, Page } from "playwright-core";
import type { Input } from "../src/play/connection.ts";
import { assertFits, launch, PROGRAM, scenarioFile, seriousViolations } from "./browser.ts";
import { grade } from "./grade.ts";
import { proofOf } from "./proofs.ts";
import {
  click,
  control,
  fillIn,
  handIn,
  has,
  headline,
  idle,
  isSolved,
  keepScreenshot,
  openChapter,
  openTab,
  PHONE,
  perform,
  press,
  seen,
  startCourse,
  type,
  visit,
} from "./student.ts";

const NETWORK = "lesson-07-bad-network";
const PARTITIONS = "lesson-13-three-partitions";
const CHALLENGE = "challenge-3-duplicate";
// By its name, a challenge would stand for its chapter.
const COURSE = [NETWORK, PARTITIONS, "lesson-20-mirror", `../scenarios/challenges/${CHALLENGE}.json`];

const browser = await launch();
const server = await startCourse(...COURSE);
afterEach(() => Promise.all(browser.contexts().map((context) => context.close())));
after(() => Promise.all([browser.close(), server.stop()]));

async function openAt(chapter: string, tab: string, options?: BrowserContextOptions) {
  const opened = await visit(browser, `${server.url}&lab=${chapter}&tab=${tab}`, options);
  await shows(opened.page, tab);
  return opened;
}

const shows = (page: Page, tab: string) => page.locator(`[data-tab="${tab}"] h1`).waitFor();
const printed = (page: Page) => page.getByRole("log").innerText();
const send = (name: string): Input => ({ kind: "send", target: "shop", name });
const kill = (target: string): Input => ({ kind: "kill", target });
const WAIT: Input = { kind: "wait", ms: 10_000 };

test("a student does a sheet's failover in Type, solves the Check and hands it in", async () => {
  const { page, problems } = await openAt(PARTITIONS, "type");
  const tool = (broker: number, name: string, options: string) =>
    `docker compose exec broker-${broker} ${name} \\\n  --bootstrap-server broker-${broker}:9092 \\\n  --topic replicated-topic \\\n  ${options}`;
  const producer = (broker: number) =>
    tool(broker, "kafka-console-producer", '--property "parse.key=true" --property "key.separator=:"');
  const isrs = async () =>
    Object.entries((await seen(page)).isr).flatMap(([name, isr]) =>
      name.startsWith("replicated") ? isr.join("") : [],
    );

  await type(page, "docker compose up -d");
  await type(page, tool(1, "kafka-topics --create", "--partitions 3 --replication-factor 3"));
  await type(page, `# Send meldinger\n${producer(1)}\n> key1:Melding 1\n> key2:Melding 2\n> key3:Melding 3`);
  assert.deepEqual(await isrs(), ["123", "123", "123"]);

  await type(page, "docker compose stop broker-1");
  await type(page, `${producer(2)}\n> key4:Melding 4\n> key5:Melding 5`);
  await keepScreenshot(page, "sheet-stopped");
  assert.deepEqual(await isrs(), ["23", "23", "23"]);

  await type(page, "docker compose start broker-1");
  await type(page, tool(1, "kafka-console-consumer", "--from-beginning"));
  await press(page, "interrupt");
  await keepScreenshot(page, "sheet-started");
  assert.match(await printed(page), /Processed a total of 5 messages/);
  assert.deepEqual(await isrs(), ["123", "123", "123"]);

  await openTab(page, "check");
  await type(page, "docker compose start broker-1; sleep 15");
  assert.equal(await isSolved(page), false);
  await type(
    page,
    "kafka-leader-election --bootstrap-server broker-2:9092 --election-type preferred --all-topic-partitions",
  );
  await keepScreenshot(page, "sheet-solved");
  assert.equal(await isSolved(page), true);
  assert.match(grade(PARTITIONS, dirname(await handIn(page, "Kari Nordmann"))), /Kari Nordmann +1 of 1 solved/);
  assert.deepEqual(problems, []);
});

test("on a phone, a prompt is inserted, and buttons end a console producer and a consumer", async () => {
  const { page, problems } = await openAt(PARTITIONS, "type", { viewport: PHONE, hasTouch: true });
  await type(page, "echo Leader: 1");
  assert.equal(await has(page, ".next.main"), false);
  await press(page, "insert");
  await press(page, "enter");
  await keepScreenshot(page, "phone-type");
  await click(page, ".next.main");

  const orders = "--bootstrap-server broker-1:9092 --topic orders";
  // A sheet breaks a long command into lines, which must not close the command's input.
  await type(page, `kafka-console-producer \\\n  ${orders}`);
  await type(page, "hei");
  await press(page, "end_of_input");
  await type(page, `kafka-console-consumer ${orders} --from-beginning`);
  await press(page, "interrupt");
  assert.match(await printed(page), /\nhei\n.*Processed a total of 4 messages/s);

  for (const tab of ["try", "check", "type"]) {
    await openTab(page, tab);
    await assertFits(page, tab);
  }
  assert.deepEqual(problems, []);
});

test("work survives a change of tab, of stop and of chapter, and a reload", async () => {
  const { page, problems } = await openAt(NETWORK, "try");
  await perform(page, kill("broker-3"), send("B"));
  const tried = await seen(page);
  assert.deepEqual(tried.waiting, ["B"]);
  assert.match(await page.locator(".words").innerText(), /You sent B.*broker-3/s);

  await openChapter(page, PARTITIONS);
  await openTab(page, "check");
  await perform(page, ...proofOf(PARTITIONS).solution);
  await page.reload();
  await shows(page, "check");
  assert.equal(await isSolved(page), true);

  await openTab(page, "try");
  await perform(page, kill("broker-2"), WAIT);
  const shared = await seen(page);
  await openTab(page, "type");
  assert.deepEqual([await has(page, control("insert")), (await seen(page)).isr["orders-0"]], [true, [1, 2, 3]]);
  await press(page, "shared_cluster");
  await page.reload();
  await shows(page, "type");
  assert.deepEqual(await seen(page), shared);
  assert.equal(await has(page, control("insert")), false, "The prompts describe another cluster.");
  await press(page, "own_cluster");
  assert.equal(await has(page, control("insert")), true);
  assert.deepEqual((await seen(page)).isr["orders-0"], [1, 2, 3]);

  await openChapter(page, NETWORK);
  await click(page, ".next");
  await openTab(page, "try");
  assert.deepEqual((await seen(page)).waiting, []);
  await openChapter(page, NETWORK);
  await openTab(page, "try");
  assert.deepEqual(await seen(page), tried);
  await perform(page, { kind: "back" }, send("B"), { kind: "next_change" });
  assert.deepEqual((await seen(page)).acknowledged, ["A", "B"]);

  await press(page, "contents");
  assert.match(await page.locator(`[data-chapter="${PARTITIONS}"]`).ariaSnapshot(), /Finished: Try and Check/);
  await page.getByRole("button", { name: "Delete my work" }).click();
  await click(page, 'dialog [type="submit"]');
  await openChapter(page, PARTITIONS);
  await openTab(page, "check");
  assert.deepEqual([await isSolved(page), problems], [false, []]);
});

test("without storage, a released challenge is solved and handed in, with a warning", async () => {
  const page = await browser.newPage({ reducedMotion: "reduce" });
  await page.addInitScript('Object.defineProperty(window, "localStorage", { get() { throw new Error("denied"); } })');
  await page.goto(`${server.url}&lab=${CHALLENGE}`);
  await page.getByRole("button", { name: "Start the challenge" }).click();
  await page.getByRole("alert").getByText("does not store your work").waitFor();

  await perform(page, kill("broker-3"), send("B"), WAIT);
  assert.equal(await isSolved(page), true);
  await press(page, "contents");
  assert.match(grade(CHALLENGE, await handIn(page, "Ann")), /Ann +1 of 1 solved/);
});

test("a released link to a challenge opens its chapter's Check, which offers only its own controls", async () => {
  const { page } = await visit(
    browser,
    `${server.url}&t=1.1&show=orders-0&lab=challenge-1-lose-with-acks-1&seed=7&view=lesson`,
  );
  await shows(page, "check");
  assert.match(page.url(), new RegExp(`lab=${NETWORK}.*tab=check`));
  await click(page, '[data-menu="broker-1"]');
  assert.equal(await has(page, '[data-act="cut_from_nodes"]'), true);
  assert.equal(await has(page, `[data-act="kill"], ${control("cluster")}, ${control("unclean_election")}`), false);
});

test("the keyboard reaches each tab, and the end of each leads to the next", async () => {
  const { page, problems } = await openAt(PARTITIONS, "watch");
  const selected = () => page.getByRole("tab", { selected: true }).innerText();
  await page.getByRole("tab", { name: "Watch" }).focus();
  for (const [key, tab] of Object.entries({ ArrowRight: "Try", End: "Check", ArrowLeft: "Type", Home: "Watch" })) {
    await page.keyboard.press(key);
    await idle(page);
    assert.deepEqual([await selected(), await page.locator(":focus").innerText()], [tab, tab]);
  }

  const tabs = ["Watch"];
  while (!(await page.locator(".lesson-title").innerText()).startsWith("4.")) {
    if ((await selected()) !== tabs.at(-1)) tabs.push(await selected());
    await page.keyboard.press("PageDown");
    await idle(page);
  }
  // The third chapter has neither Watch nor Try.
  assert.deepEqual([tabs, problems], [["Watch", "Try", "Type", "Check", "Type", "Check"], []]);
});

test("Next leads to the cluster that Try describes, and another stop has only the invitation", async (context) => {
  const alerts = await startCourse("lesson-19-alerts");
  context.after(alerts.stop);
  const { page, problems } = await visit(browser, alerts.url);
  const state = async () => [await headline(page), (await seen(page)).leader["orders-0"]];
  while (!(await has(page, '[data-tab="try"]'))) {
    await page.keyboard.press("PageDown");
    await idle(page);
  }
  assert.deepEqual(await state(), ["End the worst night.", 1]);
  await page.reload();
  await shows(page, "try");
  assert.deepEqual(await state(), ["End the worst night.", 1]);

  await openTab(page, "watch");
  await click(page, ".dots button:last-child");
  await openTab(page, "try");
  assert.deepEqual(await state(), ["Break it yourself.", null]);
  await page.reload();
  await shows(page, "try");
  assert.deepEqual(await state(), ["Break it yourself.", null]);

  await press(page, "own_cluster");
  assert.deepEqual([await state(), problems], [["End the worst night.", 1], []]);
});

test("a Check that can no longer be solved says so, and offers a new start", async (context) => {
  const disk = await startCourse("lesson-15-disk");
  context.after(disk.stop);
  const { page } = await visit(browser, disk.url);
  await openTab(page, "check");
  const offer = `${control("restart")}.main`;
  assert.equal(await has(page, offer), false);

  await perform(page, ...proofOf("lesson-15-disk").wrong[1]);
  await keepScreenshot(page, "dead-end");
  assert.match(await page.locator(".foot .problem").innerText(), /“one is lost.*” can no longer be reached/);
  await click(page, offer);
  assert.deepEqual([await page.locator(".foot .problem").innerText(), await has(page, offer)], ["", false]);
});

test("a student chooses the cluster, holds a request, visits a lab and Details, and comes back", async () => {
  const { page, problems } = await openAt(NETWORK, "try");
  await fillIn(page, "cluster", { brokers: 4, controllers: 3, racks: 2, partitions: 2, replicas: 4, min_isr: 3 });
  const count = (selector: string) => page.locator(selector).count();
  assert.deepEqual(await Promise.all([".cv-replica", "[data-controller]", "[data-rack]"].map(count)), [8, 3, 2]);
  assert.match(await page.locator(".cv-rule").first().innerText(), /4 of 4, needs 3/);

  const follower = { target: (await seen(page)).leader["orders-1"] === 1 ? "broker-2" : "broker-1", api: "Fetch" };
  await perform(page, { kind: "hold", ...follower }, { kind: "send", target: "shop", name: "A", partition: 1 });
  await keepScreenshot(page, "held");
  assert.deepEqual((await seen(page)).waiting, ["A"]);

  const button = (name: string) => page.getByRole("button", { name }).click();
  await button("At full size");
  await page.locator("dialog .dialog-list button").first().click();
  await button("Back to the chapter");
  await button("Details");
  await keepScreenshot(page, "details");
  await button("Lesson view");
  await perform(page, { kind: "release", ...follower });
  assert.deepEqual([(await seen(page)).read, problems], [["A"], []]);
});

test("a screen reader gets every tab and dialog, in light and dark colours", async () => {
  const { page } = await openAt(PARTITIONS, "try");
  const opened = { try: "cluster", type: "insert", check: "hand_in" };
  for (const [tab, name] of Object.entries(opened)) {
    await openTab(page, tab);
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      assert.deepEqual(await seriousViolations(page), [], `${tab}, ${colorScheme}`);
    }
    await press(page, name);
    await keepScreenshot(page, `dark-${tab}`);
    if (tab === "type") continue;
    assert.deepEqual(await seriousViolations(page), [], name);
    await page.keyboard.press("Escape");
    assert.equal(await page.locator(":focus").getAttribute("data-control"), name);
  }
});

test("two quick clicks send two letters, and the headline answers each click", async (context) => {
  const { page } = await openAt(PARTITIONS, "try", { reducedMotion: "no-preference" });
  const next = (await page.textContent(control("send")))?.at(-1) ?? "";
  await page.dblclick(control("send"));
  await idle(page);
  assert.match(await headline(page), new RegExp(`You sent ${String.fromCharCode(next.charCodeAt(0) + 1)}`));

  await perform(page, kill("broker-1"));
  const times: string[] = [];
  for (const name of ["send", "next_change", "send", "wait", "back", "send"]) {
    const ms = await page.locator(control(name)).evaluate(async (button: HTMLElement) => {
      const words = document.querySelector(".words") as Element;
      const changed = new Promise((resolve) =>
        new MutationObserver(resolve).observe(words, { subtree: true, characterData: true, childList: true }),
      );
      const started = performance.now();
      button.click();
      await changed;
      return performance.now() - started;
    });
    times.push(`${name} ${Math.round(ms)} ms`);
  }
  context.diagnostic(`the answer begins after: ${times.join(", ")}`);
});

test("a Norwegian chapter that replaces all labels shows no English", async (context) => {
  const text = readFileSync("test/norsk.json", "utf8");
  const translate = (english: string) => ["blåbær", ...(english.match(/\{\w+\}/g) ?? [])].join(" ");
  const table = JSON.parse(execFileSync(PROGRAM, ["learn", "--print-labels"], { encoding: "utf8" })).labels;
  const labels = Object.fromEntries(Object.entries<string>(table).map(([key, english]) => [key, translate(english)]));
  const own = await startCourse(scenarioFile({ ...JSON.parse(text), labels }));
  context.after(own.stop);
  const { page, problems } = await visit(browser, own.url);

  const wordsOf = (text: string) => text.match(/\p{L}{2,}/gu) ?? [];
  // Beside an epoch, a chip has room only for the start of the key "kari".
  const allowed = new Set([...wordsOf(text.replace(/"[\w.]+":/g, "")), "blåbær", "og", "ka", "kar"]);
  const kafkaNames =
    /(broker|controller)-\d+|acks(=all)?|^all$|__consumer_offsets|\w+(\.\w+){2,}|ISR|Fetch|BrokerHeartbeat|AlterPartition/g;
  const english = new Set<string>();
  // The shell and Kafka's tools print English, as they would in a real terminal.
  const read = async () => {
    const shown = await page.evaluate(() =>
      [...document.querySelectorAll('.page *:not(.terminal [lang="en"])')].flatMap((element) => [
        ...[...element.childNodes].map((node) => (node instanceof Text ? node.data : "")),
        ...["aria-label", "title", "placeholder"].map((name) => element.getAttribute(name) ?? ""),
      ]),
    );
    for (const line of shown)
      if (wordsOf(line.replace(kafkaNames, "")).some((word) => !allowed.has(word))) english.add(line);
  };

  const tour = [
    ...["[data-variant]", ".next", ".next", '[data-menu="broker-1"]', '[data-act="more"]', '[data-act="kill"]'],
    ...["send", "next_change", "cluster", "close", "more", "producer", "close"].map(control),
    ...[".next", control("insert"), control("enter"), ".next"],
    ...["hint", "send", "hand_in"].map(control),
  ];
  await read();
  for (const selector of tour) {
    await click(page, selector);
    await read();
  }
  assert.deepEqual([[...english], await page.getAttribute("html", "lang"), problems], [[], "nb", []]);
});
