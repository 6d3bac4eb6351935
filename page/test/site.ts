/** The site of tools/site/build in HIGHWATER_SITE, served under a sub-path. tools/site/check runs this. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { extname, join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { assertFits, launch } from "./browser.ts";
import { digest } from "./simulator.ts";

const SITE = process.env.HIGHWATER_SITE ?? "../target/site";
const BASE_PATH = "/courses/kafka/";
const DESKTOP = { width: 1280, height: 720 };
const PHONE = { width: 390, height: 844 };
const TYPES: Record<string, string> = {
  ".html": "text/html",
  ".css": "text/css",
  ".js": "text/javascript",
  ".svg": "image/svg+xml",
};

const server = createServer(async (request, response) => {
  const path = new URL(request.url ?? "", base).pathname.replace(/\/$/, "/index.html");
  const file = join(SITE, path.slice(BASE_PATH.length));
  const body = path.startsWith(BASE_PATH) ? await readFile(file).catch(() => null) : null;
  response.writeHead(body === null ? 404 : 200, { "Content-Type": TYPES[extname(path)] ?? "application/octet-stream" });
  response.end(body);
});
const problems: string[] = [];
let base: string;
let browser: Browser;

before(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
  base = `http://127.0.0.1:${(server.address() as AddressInfo).port}${BASE_PATH}`;
  browser = await launch();
});
afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  assert.deepEqual(problems.splice(0), []);
});
after(async () => {
  await browser?.close();
  server.close();
});

/** Opens an address in a new profile. Requests that leave the site are blocked, and fail the test. */
async function visit(url: string, viewport = DESKTOP): Promise<Page> {
  const context = await browser.newContext({ viewport, permissions: ["clipboard-read", "clipboard-write"] });
  context.setDefaultTimeout(120_000);
  context.on("weberror", (error) => problems.push(String(error.error())));
  context.on("response", (response) => {
    if (!response.ok()) problems.push(`${response.status()} for ${response.url()}`);
  });
  await context.route(
    ({ href }) => !href.startsWith(base),
    (route) => {
      problems.push(`asked for ${route.request().url()}`);
      return route.abort();
    },
  );
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

const click = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();
const targets = (page: Page, selector: string) =>
  page.locator(selector).evaluateAll((links: HTMLAnchorElement[]) => [...new Set(links.map(({ href }) => href))]);

test("every chapter loads whole and fits a phone, and every link and anchor in it exists", async () => {
  const page = await visit(`${base}manual.html`, PHONE);
  const chapters = await targets(page, '.chapter a:not([href*="source/"], [href*="#"])[href]');
  assert.ok(chapters.includes(`${base}reference/labs.html`));
  const links = new Set<string>();
  for (const chapter of chapters) {
    await page.goto(chapter);
    const excess = await page.locator(".content").evaluate((box) => box.scrollWidth - box.clientWidth);
    if (excess > 1) problems.push(`${chapter} is ${excess} px too wide`);
    for (const link of await targets(page, 'main a[href]:not(.header, [href^="http"], [href*="#lab="])'))
      links.add(link);
  }
  for (const link of links) {
    assert.ok(link.startsWith(base), `${link} leaves the site`);
    const response = await fetch(link);
    const text = await response.text();
    const anchor = decodeURIComponent(new URL(link).hash.slice(1));
    if (!response.ok || (anchor !== "" && !text.includes(`id="${anchor}"`))) problems.push(`${link} is broken`);
  }
});

test("search leads from a nested page to a page with the word", async () => {
  const page = await visit(`${base}guides/teach.html`);
  await page.getByRole("button", { name: /search/i }).click();
  await page.getByRole("searchbox").pressSequentially("unclean");
  await page.getByText(/search results for 'unclean'/).waitFor();
  await page.locator("#mdbook-searchresults a").first().click();
  await page.locator("main mark:visible", { hasText: "unclean" }).first().waitFor();
});

test("a link from free play reproduces its run in another profile, on a phone", async () => {
  const page = await visit(`${base}manual.html`);
  await page.getByRole("link", { name: "break a cluster", exact: true }).click();
  await click(page, "Send A");
  await click(page, "Details");
  await page.getByRole("button", { description: /^broker-1, running/ }).click();
  await page.getByRole("menuitem", { name: "Kill" }).click();
  await page.getByRole("button", { description: /^broker-1, dead/ }).waitFor();
  const sent = await digest(page);
  await click(page, "Copy a link");
  await page.getByText("Copied.").waitFor();

  const linked = await visit(await page.evaluate(() => navigator.clipboard.readText()), PHONE);
  await linked.getByText("the digest is the same").waitFor();
  await linked.getByRole("button", { description: /^broker-1, dead/ }).waitFor();
  assert.equal(await digest(linked), sent);
  await assertFits(linked);
});

test("the site opens on the course, where Try works and the manual is one click away", async () => {
  const page = await visit(base);
  assert.equal(await page.getByRole("link", { name: "Manual" }).getAttribute("href"), `${base}manual.html`);

  await page.getByRole("button", { name: "The leader dies" }).click();
  await page.getByRole("tab", { name: "Try" }).click();
  await page.getByRole("button", { description: /^broker-1, running/ }).click();
  await page.getByRole("menuitem", { name: "Kill" }).click();
  await page.getByRole("heading", { name: "You killed broker-1" }).waitFor();
});

test("the simulator links back to the manual", async () => {
  const page = await visit(`${base}simulator/`);
  const opened = page.context().waitForEvent("page");
  await page.getByRole("link", { name: "Manual" }).click();
  await (await opened).waitForURL(`${base}manual.html`);
  await assertFits(page);
});

test("each lab in the list has a link that runs it", async () => {
  const page = await visit(`${base}reference/labs.html`);
  const links = await targets(page, 'main td a[href*="#lab="]');
  const names = links.map((link) => link.split("#lab=")[1]);
  assert.deepEqual(names.map((name) => `${name}.json`).sort(), readdirSync("../scenarios/labs").sort());
  for (const [at, link] of links.entries()) {
    await page.goto(link);
    await page.locator(".reproduce", { hasText: `run ${names[at]} --seed` }).waitFor();
  }
});
