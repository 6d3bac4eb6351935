/**
 * The page of `highwater up --ui`, with kcat as the outside client: the exercises of a course that uses Kafka UI and
 * Conduktor, then bad input and a lost connection. HIGHWATER_LONG=1 adds a large cluster and a secured one.
 */

import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createInterface } from "node:readline";
import { after, before, describe, test } from "node:test";
import type { Browser, Locator, Page } from "playwright-core";
import { assertFits, launch, PROGRAM, seriousViolations, showTab, skipWithout } from "./browser.ts";

const skip = skipWithout(PROGRAM, existsSync(PROGRAM)) || skipWithout("kcat", !spawnSync("kcat", ["-V"]).error);
const isShort = process.env.HIGHWATER_LONG === undefined && "HIGHWATER_LONG is not set";
const TIMEOUT = 60_000;

interface Cluster {
  readonly process: ChildProcess;
  readonly bootstrap: string;
  readonly control: string;
  readonly token: string;
  readonly ui: string;
  readonly security?: { readonly librdkafka: Record<string, string> };
}

const children: ChildProcess[] = [];
const problems: string[] = [];
let browser: Browser;
let page: Page;
let cluster: Cluster;

async function up(...options: string[]): Promise<Cluster> {
  const words = ["up", "--ui", "--port", "0", "--json", "--fast", "--exit-on-stdin-close", ...options];
  // A busy machine must not get a broker fenced.
  const patient = ["--set", "broker.session.timeout.ms=4000", "--set", "replica.lag.time.max.ms=9000"];
  const env = { ...process.env, HIGHWATER_PASSWORDS: "alice:secret" };
  const child = spawn(PROGRAM, [...words, ...patient], { env, stdio: ["pipe", "pipe", "inherit"] });
  children.push(child);
  const [line] = await once(createInterface(child.stdout), "line", { signal: AbortSignal.timeout(TIMEOUT) });
  return { ...JSON.parse(line), process: child };
}

async function down({ process }: Cluster): Promise<void> {
  process.kill();
  await once(process, "exit");
}

function produce(input: string | Buffer, ...words: string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    const all = ["-P", "-b", cluster.bootstrap, ...words];
    execFile("kcat", all, { timeout: TIMEOUT }, (error) => (error ? reject(error) : resolve())).stdin?.end(input);
  });
}

function consumer(group: string, topic: string): ChildProcess {
  const settings = ["auto.offset.reset=earliest", "auto.commit.interval.ms=100"].flatMap((it) => ["-X", it]);
  const child = spawn("kcat", ["-b", cluster.bootstrap, "-G", group, ...settings, topic], { stdio: "ignore" });
  children.push(child);
  return child;
}

async function step(body: object): Promise<void> {
  const headers = { Authorization: `Bearer ${cluster.token}` };
  const response = await fetch(`${cluster.control}/v1/steps`, { method: "POST", headers, body: JSON.stringify(body) });
  assert.equal(response.status, 200, await response.text());
}

const button = (name: string | RegExp) => page.getByRole("button", { name, exact: true });
const table = (name: string) => page.getByRole("table", { name, exact: true });
const shows = (text: string | RegExp, within: Locator = page.locator("body")) =>
  within.filter({ hasText: text }).first().waitFor();
const says = (text: string | RegExp) => shows(text, page.locator(".headline"));

/** Waits until the cells of a table's body satisfy a condition, and returns them. */
async function rowsOf(within: Locator, holds: (rows: string[][]) => boolean): Promise<string[][]> {
  for (const deadline = Date.now() + TIMEOUT; ; await page.waitForTimeout(30)) {
    const rows = await within
      .locator("tbody tr")
      .evaluateAll((all) => all.map((row) => [...row.children].map((cell) => cell.textContent ?? "")));
    if (holds(rows)) return rows;
    assert.ok(Date.now() < deadline, `the table stays at ${JSON.stringify(rows)}`);
  }
}

async function createTopic(name: string, partitions: number): Promise<void> {
  await showTab(page, "Topics");
  await page.getByLabel("Partitions", { exact: true }).and(page.locator("input")).fill(`${partitions}`);
  await page.getByRole("textbox", { name: "New topic" }).fill(name);
  await page.keyboard.press("Enter");
  await shows(`Created topic ${name}.`);
}

async function send(count: number, key: string): Promise<void> {
  await page.getByLabel("Count", { exact: true }).fill(`${count}`);
  await page.getByLabel("Key", { exact: true }).fill(key);
  await page.keyboard.press("Enter");
}

async function choose(node: string, act: string): Promise<void> {
  await page.locator(`.stage button[title^="${node},"], .stage button[title="${node}"]`).first().press("Enter");
  await page.getByRole("menuitem", { name: act, exact: true }).press("Enter");
}

/** Prints the time from the end of a step until the page shows its effect. Both clocks are this machine's. */
async function measureDelay(title: string, node: string, rounds: number): Promise<void> {
  const delays: number[] = [];
  for (let round = 0; round < 2 * rounds; round++) {
    const paused = round % 2 === 0;
    const shownAt = page.waitForFunction(
      ([node, paused]) =>
        !!document.querySelector(`.stage [title^="${node},"][title*=paused]`) === paused && Date.now(),
      [node, paused] as const,
    );
    await step({ [paused ? "pause" : "resume"]: node });
    const done = Date.now();
    delays.push(Math.max(0, Number(await (await shownAt).jsonValue()) - done));
  }
  console.log(`${title}: the view was at most ${Math.max(...delays)} ms behind (${delays.join(", ")})`);
}

describe("the live page", { skip }, () => {
  before(async () => {
    [browser, cluster] = await Promise.all([launch(), up()]);
    page = await (await browser.newContext({ viewport: { width: 1280, height: 720 } })).newPage();
    page.setDefaultTimeout(TIMEOUT);
    page.on("pageerror", (error) => problems.push(String(error)));
    page.on("request", (request) => {
      if (new URL(request.url()).hostname !== "127.0.0.1") problems.push(`asked for ${request.url()}`);
    });
  });

  after(async () => {
    for (const child of children) child.kill();
    await browser.close();
    assert.deepEqual(problems, []);
  });

  test("needs the token, and removes it from the address", async () => {
    await page.goto(cluster.control);
    await shows("does not accept this page's token");
    await page.goto(cluster.ui);
    await says("There is no topic yet.");
    assert.ok(!page.url().includes(cluster.token));
  });

  test("creates a topic, and shows its ISR and changes its settings", async () => {
    await createTopic("mytopic", 5);
    await rowsOf(
      table("Partitions"),
      (rows) => rows.length === 5 && rows.every((row) => row[3].length === "1,2,3".length),
    );
    await showTab(page, "Settings");
    await button("retention.ms").click();
    await page.getByLabel("New value of retention.ms").fill("soon");
    await page.keyboard.press("Enter");
    await shows("Invalid value soon for configuration retention.ms", page.getByRole("status"));
    await page.getByLabel("New value of retention.ms").fill("3600000");
    await page.keyboard.press("Enter");
    await rowsOf(table("Settings"), (rows) => rows.some((row) => `${row}` === "retention.ms,3600000,topic"));
  });

  test("spreads messages without a key, and keeps those with one key in one partition", async () => {
    await showTab(page, "Messages");
    await send(20, "");
    const spread = await rowsOf(table("Messages"), (rows) => rows.length === 20);
    assert.ok(new Set(spread.map(([partition]) => partition)).size > 1);
    await shows("Sent 20 messages");
    await send(10, "my key");
    await produce("from kcat\n", "-t", "mytopic", "-k", "my key", "-X", "partitioner=murmur2_random");
    const keyed = (await rowsOf(table("Messages"), (rows) => rows.length === 31)).filter((row) => row[3] === "my key");
    const partition = keyed[0][0];
    assert.deepEqual(
      keyed.map(([it]) => it),
      Array(11).fill(partition),
    );
    await button(new RegExp(`^P${partition} `)).click();
    await rowsOf(table("Messages"), (rows) => rows.length >= 11 && rows.every(([it]) => it === partition));
    await shows(/rdkafka.*1 acknowledged/, page.locator(".stage"));
    assert.deepEqual(await seriousViolations(page), []);
    await assertFits(page);
  });

  test("shows a group's lag grow while its consumer is stopped, and shrink when it is back", async () => {
    await createTopic("mailbox", 1);
    await produce("a\nb\n", "-t", "mailbox");
    await showTab(page, "Consumers");
    const group = page.getByRole("region", { name: "Group Pizza" });
    const reaches = (row: string) => rowsOf(group, (rows) => `${rows}` === row);
    const first = consumer("Pizza", "mailbox");
    await reaches("mailbox-0,2,2,0,rdkafka");
    first.kill();
    await reaches("mailbox-0,2,2,0,–");
    await produce("c\nd\ne\n", "-t", "mailbox");
    await reaches("mailbox-0,2,5,3,–");
    await shows("3 Pizza", page.locator(".live-charts"));
    const second = consumer("Pizza", "mailbox");
    await reaches("mailbox-0,5,5,0,rdkafka");
    second.kill();
  });

  test("shows keys and values as text, also binary and huge ones", async () => {
    const markup = "<img src=x onerror=alert(1)>";
    await produce(
      Buffer.from([...Buffer.from(`${markup}\n${"é".repeat(400_000)}\n`), 0, 255, 10]),
      "-t",
      "mailbox",
      "-k",
      markup,
    );
    await showTab(page, "Messages");
    // The page lists a record as soon as the leader has it, with a note until the followers have it too.
    const isReplicated = (row: string[]) => !row[4].startsWith("above the high watermark");
    const rows = await rowsOf(table("Messages"), (rows) => rows.length === 8 && rows.every(isReplicated));
    assert.deepEqual(
      rows.slice(0, 3).map((row) => row.slice(3)),
      ["binary, 2 B 00 ff", `800.0 kB ${"é".repeat(79)}…`, markup].map((value) => [markup, value]),
    );
    await table("Messages").getByRole("button", { name: "6", exact: true }).click();
    await shows("Value: 800.0 kB, shortened");
    assert.equal(await page.locator("img").count(), 0);
    await assertFits(page);
  });

  test("shows the ISR shrink and grow when a broker is stopped and started by a click", async () => {
    await showTab(page, "Topics");
    await choose("broker-2", "Stop cleanly");
    await says("broker-2 is stopped. 6 partitions are under-replicated.");
    await rowsOf(table("Partitions"), ([row]) => `${row[3].split(",").sort()}` === "1,3");
    await shows("6 under-replicated", page.locator(".live-charts"));
    await measureDelay("with a broker down", "controller-101", 2);
    await choose("broker-2", "Start");
    await says("6 partitions, each with a leader and all its replicas in the ISR.");
  });

  test("stays current without a quorum", async () => {
    await choose("controller-101", "Kill");
    await says("No controller is active.");
    await measureDelay("without a quorum", "broker-3", 2);
    await button("Add a partition").click();
    await shows("nothing can be changed");
    assert.deepEqual(await seriousViolations(page), []);
  });

  test("shows a lost connection, and recovers", async () => {
    await page.context().setOffline(true);
    await shows("The connection to the cluster is lost.", page.getByRole("alert"));
    await page.context().setOffline(false);
    await says("No controller is active.");
    await down(cluster);
    await says("Not connected.");
  });

  test("works with a login and TLS, and runs consumers", { skip: isShort }, async () => {
    cluster = await up("--user", "alice", "--tls", "--authorizer", "--ui-port", new URL(cluster.ui).port);
    await shows("does not accept this page's token");
    await page.goto(cluster.ui);
    await says("There is no topic yet.");
    await createTopic("secret.a", 1);
    await showTab(page, "Messages");
    await send(3, "k");
    // The old librdkafka of Debian's kcat cannot log in with SCRAM.
    const login = { "sasl.mechanism": "PLAIN", "sasl.password": "secret" };
    const settings = Object.entries({ ...cluster.security?.librdkafka, ...login });
    await produce("x\n", "-t", "secret.a", ...settings.flatMap(([name, value]) => ["-X", `${name}=${value}`]));
    await rowsOf(table("Messages"), (rows) => rows.length === 4);
    await showTab(page, "Consumers");
    await page.getByLabel("Group", { exact: true }).fill("it's | <b>");
    await button("Add a consumer").click();
    const group = page.getByRole("region", { name: "Group it's | <b>" });
    await shows("lag 0", group);
    assert.deepEqual(await seriousViolations(page), []);
    await button("Stop").click();
    await button("Reset to earliest").click();
    await shows("lag 4", group);
    await button("Delete the group").click();
    await button("Really delete the group?").click();
    await shows("There is no group yet.");
    await showTab(page, "Topics");
    await button("Add a partition").click();
    await rowsOf(table("Partitions"), (rows) => rows.length === 2);
    await button("Delete the topic").click();
    await button("Really delete the topic?").click();
    await shows("Deleted topic secret.a.");
    await down(cluster);
  });

  test("stays usable with 12 brokers and 200 partitions", { skip: isShort }, async () => {
    cluster = await up("--brokers", "12", "--topic", "large:200:3");
    await page.goto(cluster.ui);
    await says("200 partitions, each with a leader");
    await showTab(page, "Messages");
    await send(500, "");
    await shows("Sent 500 messages");
    await measureDelay("with 12 brokers and 200 partitions", "broker-3", 5);
    await choose("broker-5", "Kill");
    await says(/broker-5 is dead. \d+ partitions are under-replicated/);
    await assertFits(page);
    await choose("broker-7", "Cut off from all");
    await shows("Cut: broker-7 cannot reach");
    await choose("broker-7", "Heal its links");
    await page.getByText("Cut: broker-7").waitFor({ state: "detached" });
    await button("Repair everything").click();
    await says("200 partitions, each with a leader");
  });
});
