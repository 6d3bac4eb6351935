import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Film } from "../src/film/format.ts";
import { formatClock } from "../src/run/format.ts";
import {
  assertFits,
  launch,
  loadFilm,
  PROGRAM,
  pageOfRun,
  pageWith,
  pageWithAll,
  reopen,
  scratchFile,
  showTab,
  skipWithout,
} from "./browser.ts";
import { KILLED, buildFilm as smallFilm } from "./film.ts";

let browser: Browser;
const pages: Record<string, string> = {};

before(async () => {
  browser = await launch();
  for (const lab of ["kill-broker-1", "unclean-election", "consumer-group-of-two", "transaction-torn"]) {
    pages[lab] = pageWith(loadFilm(lab));
  }
});
after(() => browser?.close());

const headline = (page: Page) => page.locator(".summary").innerText();
const purchases = (page: Page) =>
  page.getByRole("tabpanel").getByRole("row", { name: "purchases-0" }).getByRole("cell").allInnerTexts();

test("shows leader and ISR before and after a kill, a shrink and a recovery", async () => {
  const { page, problems } = await reopen(browser, pages["kill-broker-1"]);
  await showTab(page, "Data");
  await page.getByText("Topics and replicas").press("Enter");
  assert.equal(await headline(page), "In sync: 2 and 3. 1 is out.");
  const seen: string[] = [];
  await page.getByRole("slider", { name: "Time" }).press("Home");
  for (let moment = 0; moment < 4; moment++) {
    const [leader, , , isr] = await purchases(page);
    seen.push(`${await headline(page)} | leader ${leader}, ISR ${isr}`);
    await page.keyboard.press("ArrowRight");
  }
  assert.deepEqual(seen, [
    "In sync: 1, 2 and 3. | leader 1, ISR 1,2,3",
    "In sync: 1, 2 and 3. But 1 is dead. | leader 1, ISR 1,2,3",
    "In sync: 2 and 3. 1 is out. | leader 2, ISR 2,3",
    "In sync: 1, 2 and 3. | leader 2, ISR 1,2,3",
  ]);
  assert.match(await page.getByRole("contentinfo").innerText(), new RegExp(loadFilm("kill-broker-1").digest));
  assert.deepEqual(problems, []);
});

test("a lost message can be followed to its truncation by keyboard", async () => {
  const { page } = await reopen(browser, pages["unclean-election"]);
  assert.equal(await headline(page), "378 acknowledged messages are gone.");
  await page.getByRole("searchbox", { name: "Follow a message" }).focus();
  await page.keyboard.type("shop-250");
  await page.keyboard.press("Enter");
  const trace = page.getByRole("region", { name: "The way of shop-250" });
  const cut = trace.getByRole("button", { name: /broker-1 cuts it off/ });
  await cut.press("Enter");
  const truncation = loadFilm("unclean-election").facts.find(({ kind }) => kind === "truncated");
  assert.equal(await page.locator(".player output").innerText(), formatClock(truncation?.at ?? 0));
  await page.waitForFunction(() => location.hash.includes("follow=shop-250"));
});

test("a page with several labs shows the one that is chosen, and links lead to it", async () => {
  const all = pageWithAll(["kill-broker-1", "unclean-election", "consumer-group-of-two"]);
  const { page, problems } = await reopen(browser, all);
  assert.equal(await headline(page), "In sync: 2 and 3. 1 is out.");
  const menu = page.getByRole("combobox", { name: "Lab", exact: true });
  const label = "unclean-election: An unclean election loses messages";
  assert.deepEqual(await menu.locator('optgroup[label="Lost messages"] option').allTextContents(), [label]);
  await menu.selectOption({ label });
  assert.equal(await headline(page), "378 acknowledged messages are gone.");
  await page.waitForFunction(() => location.hash.includes("lab=unclean-election"));
  const linked = await reopen(browser, `${all}#lab=unclean-election`);
  assert.equal(await headline(linked.page), "378 acknowledged messages are gone.");
  // A link that is pasted into the open page leads there too, even if the page updates its URL at that moment.
  await linked.page.evaluate(() => {
    location.hash = "#lab=kill-broker-1&t=12";
    history.replaceState(null, "", "#lab=unclean-election");
  });
  await linked.page.getByText("But 1 is dead.").waitFor();
  await linked.page.evaluate(() => (location.hash = "#lab=min-isr"));
  await linked.page.getByRole("alert").getByText("This page has no lab named min-isr. This is another run.").waitFor();
  assert.deepEqual([...problems, ...linked.problems], []);
});

const NEEDS_PROGRAM = { skip: skipWithout(PROGRAM, existsSync(PROGRAM)) };

test("an unmet expectation shows its proved cause", NEEDS_PROGRAM, async () => {
  const unmet = '/finally={"expect":[{"client":"shop","lost":0}]}';
  const { page } = await reopen(
    browser,
    pageOfRun("../scenarios/labs/unclean-election.json", "--seed", "7", "--set", unmet),
  );
  const failure = page.getByRole("article").filter({ hasText: "error: finally" });
  assert.match(await failure.innerText(), /^error: .*found lost 613.*cause:\s+step/s);
  await page.getByRole("slider", { name: "Time" }).press("Home");
  await failure.waitFor({ state: "hidden" });
});

test("only a run that has passed offers a lesson", async () => {
  for (const verdict of ["pass", "safety", "liveness", "crash"]) {
    const { page } = await reopen(browser, pageWith({ ...loadFilm("kill-broker-1"), verdict }));
    const isOffered = verdict === "pass";
    assert.equal((await page.getByText("Ask the class").count()) > 0, isOffered, verdict);

    await page.keyboard.press("l");
    assert.equal((await page.getByRole("tab", { name: "Quiz" }).count()) > 0, isOffered, verdict);
  }
});

test("a lab opens on a settled state, and a link still leads to the election", NEEDS_PROGRAM, async () => {
  const path = scratchFile("failover.film.json");
  execFileSync(PROGRAM, ["run", "kill-broker-1", "--seed", "7", "--film", path]);
  const film: Film = JSON.parse(readFileSync(path, "utf8"));
  const url = pageWith(film);
  const { page } = await reopen(browser, url);
  const text = () => page.getByRole("main").innerText();
  assert.match(await text(), /Broker 1 is out.*The next replica in the ISR leads now/s);
  assert.doesNotMatch(await text(), /fell back|Nobody has noticed/);

  const election = film.facts.find(({ kind }) => kind === "fenced");
  assert.ok(election);
  await reopen(browser, `${url}#t=${election.at / 1e6}`);
  assert.match(await text(), /fell back/);
});

test("a note about an earlier state is folded", async () => {
  const { page } = await reopen(browser, `${pages["consumer-group-of-two"]}#t=22`);
  const note = page.getByRole("region", { name: "The lab says" });
  assert.match(await note.innerText(), /^What the lab said at [\d.]+ s$/);
  await note.getByRole("button").press("Enter");
  assert.match(await note.innerText(), /s\n+\w/);
});

test("a finding is not shown before its moment, and returns with it", async () => {
  const { page } = await reopen(browser, pages["kill-broker-1"]);
  const text = () => page.getByRole("tabpanel").innerText();
  const before = await text();
  await page.keyboard.press("Home");
  assert.doesNotMatch(await text(), /Why|outage/);
  assert.equal(await page.getByRole("button", { name: /killed|outage/ }).count(), 0);
  for (const key of ["ArrowRight", "ArrowRight"]) await page.keyboard.press(key);
  assert.equal(await text(), before);
});

test("a link restores the time and subject, and an invalid one falls back to the defaults", async () => {
  const { page } = await reopen(browser, `${pages["kill-broker-1"]}#t=12.5&show=isr%3Apurchases-1`);
  assert.equal(await page.locator(".player output").innerText(), "12.50 s");
  assert.equal(await page.getByRole("combobox", { name: "Picture" }).inputValue(), "isr:purchases-1");
  const { page: other, problems } = await reopen(browser, `${pages["kill-broker-1"]}#t=%%&show=<b>&follow=nobody-1`);
  assert.equal(await headline(other), "In sync: 2 and 3. 1 is out.");
  assert.equal(await other.locator(".detail").innerText(), "No message is named nobody-1.");
  assert.deepEqual(problems, []);
});

test("presenter remotes step, space plays, and the future can be covered", async () => {
  const { page } = await reopen(browser, pages["kill-broker-1"]);
  await page.keyboard.press("PageUp");
  assert.equal(await headline(page), "In sync: 1, 2 and 3. But 1 is dead.");
  await page.keyboard.press("c");
  assert.equal(await page.getByRole("button", { name: "cover the future" }).getAttribute("aria-pressed"), "true");
  await page.keyboard.press("Space");
  await page.getByRole("button", { name: "Pause", exact: true }).waitFor();
  await page.waitForFunction(() => document.querySelector(".summary")?.textContent?.includes("1 is out."));
});

test("each lab opens with its most relevant headline", async () => {
  const headlineFor = async (lab: string) => headline((await reopen(browser, pages[lab])).page);
  assert.match(await headlineFor("consumer-group-of-two"), /58 messages were processed again\.$/);
  assert.match(await headlineFor("transaction-torn"), /^\d+ records lie in the log, undecided\.$/);
});

test("text from scenarios and messages is text, never markup", async () => {
  const evil = '</script><img src=x onerror="document.title=1"><b>bold</b>';
  const film = smallFilm({
    facts: [
      { at: 1e6, kind: "note", text: evil },
      { at: 1e6, kind: "line", who: evil, text: evil },
    ],
  });
  const { page, problems } = await reopen(browser, pageWith({ ...film, scenario: { ...film.scenario, title: evil } }));
  assert.equal(await page.getByRole("heading", { level: 1 }).innerText(), evil);
  assert.equal(await page.locator("img, b:text-is('bold')").count(), 0);
  assert.deepEqual(problems, []);
});

test("renders long topic names and runs without partitions", async () => {
  const topic = "a-very-long-name-for-the-orders-of-all-customers";
  const partitions = [{ topic, partition: 0, replicas: [1, 2, 3] }];
  const { page, problems } = await reopen(browser, pageWith(smallFilm({ partitions, facts: KILLED })));
  assert.equal(await page.getByRole("combobox", { name: "Partition", exact: true }).innerText(), `${topic}-0`);
  await assertFits(page);
  const empty = { ...smallFilm(), partitions: [], facts: [{ at: 1e6, kind: "line", who: "lab", text: "all is calm" }] };
  const { page: other } = await reopen(browser, pageWith(empty));
  await showTab(other, "Data");
  await other.getByText("What happened", { exact: true }).click();
  await other.getByRole("cell", { name: "all is calm" }).waitFor();
  assert.deepEqual(problems, []);
});

test("the picture is saved as an SVG file that needs no styles", async () => {
  const { page } = await reopen(browser, pages["kill-broker-1"]);
  const [saved] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("button", { name: "save the picture" }).press("Enter"),
  ]);
  const picture = readFileSync(await saved.path(), "utf8");
  assert.match(picture, /^<svg [^>]*viewBox/);
  assert.match(picture, />In sync: 2 and 3. 1 is out.</);
  assert.doesNotMatch(picture, /class=|var\(--|light-dark/);
});

test("an invalid film shows an error", async () => {
  const errorFor = async (film: unknown) => (await reopen(browser, pageWith(film))).page.getByRole("alert").innerText();
  assert.match(await errorFor({ ...smallFilm(), film: 9 }), /reads films of version 1, and this one has version 9/);
  assert.match(await errorFor('{"film": 1, "facts": ['), /damaged/);
});
