/** Opens pages in a browser as users do: from a local file, offline. */

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { AxeBuilder } from "@axe-core/playwright";
import { type Browser, type BrowserContext, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import type { Film } from "../src/film/format.ts";

/** The checks run in the folder of the page. */
const here = process.cwd();
/** Paths of the simulator module and the binary. */
export const MODULE = process.env.HIGHWATER_WASM ?? "highwater.wasm.xz";
export const PROGRAM = process.env.HIGHWATER ?? "../target/checked/highwater";
const folder = mkdtempSync(join(tmpdir(), "highwater-page-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));

/** Returns the `skip` option of a test that needs a tool. In CI, a missing tool is a failure. */
export function skipWithout(tool: string, isPresent: boolean): string | false {
  assert.ok(isPresent || !process.env.CI, `There is no ${tool}, and CI skips no test. Install or build it.`);
  return !isPresent && `there is no ${tool}`;
}

export async function launch(): Promise<Browser> {
  const executablePath = process.env.CHROMIUM ?? "/usr/bin/chromium";
  if (!existsSync(executablePath)) {
    throw new Error(`There is no browser at ${executablePath}. apt-get install chromium, or set CHROMIUM to its path.`);
  }
  // Chromium's sandbox refuses to work for root.
  return chromium.launch({ executablePath, args: process.getuid?.() === 0 ? ["--no-sandbox"] : [] });
}

/** A film of a real run, with seed 7. */
export function loadFilm(lab: string): Film {
  return JSON.parse(gunzipSync(readFileSync(join(here, "test/films", `${lab}.film.json.gz`))).toString());
}

/** The same film as `highwater page` shows it, with what the build that wrote it has not derived. */
export function loadCompletedFilm(lab: string): Film {
  const path = scratchFile("page.html");
  const film = join(here, "test/films", `${lab}.film.json.gz`);
  const { status, stderr } = spawnSync(PROGRAM, ["page", film, "--films-only", "--out", path]);
  assert.equal(status, 0, String(stderr));
  return JSON.parse(gunzipSync(filmsOf(path)[0]).toString());
}

/** Writes a page with a film in it, and returns its address. */
export function pageWith(film: unknown): string {
  return pageWithCompressed([gzipSync(typeof film === "string" ? film : JSON.stringify(film), { level: 1 })]);
}

/** Writes a page with the film of `highwater run`, whatever its verdict, and returns its address. */
export function pageOfRun(...args: string[]): string {
  const film = join(folder, `${Math.random().toString(36).slice(2)}.json.gz`);
  const { stderr } = spawnSync(PROGRAM, ["run", ...args, "--film", film]);
  assert.ok(existsSync(film), String(stderr));
  return pageWithCompressed([readFileSync(film)]);
}

/** Writes a page with the films of several labs, and returns its address. */
export function pageWithAll(labs: readonly string[]): string {
  return pageWithCompressed(labs.map((lab) => readFileSync(join(here, "test/films", `${lab}.film.json.gz`))));
}

/** Returns the compressed films in a page that the binary has written. */
export function filmsOf(path: string): Buffer[] {
  const element = /<script type="application\/x-highwater-film">([\w+/=]+)<\/script>/g;
  return [...readFileSync(path, "utf8").matchAll(element)].map(([, packed]) => Buffer.from(packed, "base64"));
}

/** Writes such a page again with the present source, which the binary may not have yet, and returns its address. */
export function pageWithFilmsOf(path: string): string {
  return pageWithCompressed(filmsOf(path));
}

/** Puts films into the page that `check` has built, as `highwater` does. */
function pageWithCompressed(films: readonly Buffer[]): string {
  const out = join(folder, `${Math.random().toString(36).slice(2)}.html`);
  const elements = films.map(
    (film) => `<script type="application/x-highwater-film">${film.toString("base64")}</script>`,
  );
  writeFileSync(
    out,
    readFileSync(join(here, "dist/page.html"), "utf8").replace("<!--highwater:films-->", elements.join("")),
  );
  return `file://${out}`;
}

/** Writes a page with the simulator (a path or its bytes) and optionally a lab's film, and returns its URL. */
export function pageWithModule(given: string | Uint8Array, lab?: string): string {
  const out = join(folder, `${Math.random().toString(36).slice(2)}.html`);
  const module = typeof given === "string" ? given : `${out}.wasm`;
  if (typeof given !== "string") writeFileSync(module, given);
  if (lab !== undefined) writeFileSync(`${out}.film.json`, JSON.stringify(loadFilm(lab)));
  const film = lab === undefined ? [] : ["--film", `${out}.film.json`];
  execFileSync(process.execPath, [resolve(here, "build"), "--module", module, ...film, "--out", out]);
  return `file://${out}`;
}

/** Clicks a button that downloads a file, and returns the file's path. */
export async function download(page: Page, button: string | RegExp): Promise<string> {
  const pending = page.waitForEvent("download");
  await page.getByRole("button", { name: button, exact: true }).click();
  const file = await pending;
  const path = join(mkdtempSync(join(folder, "download-")), file.suggestedFilename());
  await file.saveAs(path);
  return path;
}

/** Returns a path with this file name in a new folder, which is removed at the end. */
export function scratchFile(name: string): string {
  return join(mkdtempSync(join(folder, "scratch-")), name);
}

/** Writes a scenario file, and returns its path. */
export function scenarioFile(scenario: object): string {
  const path = scratchFile("scenario.json");
  writeFileSync(path, JSON.stringify(scenario));
  return path;
}

const DESKTOP = { width: 1400, height: 900 };

export interface Opened {
  readonly page: Page;
  /** Console errors, warnings and attempted network requests. */
  readonly problems: string[];
}

export async function open(browser: Browser, url: string, options: BrowserContextOptions = {}): Promise<Opened> {
  const context = await browser.newContext({ viewport: DESKTOP, offline: true, ...options });
  if (process.env.FRESH_PAGE !== undefined) await serveFreshPage(context);
  return openIn(context, url);
}

/** Gives the browser dist/page.html in place of the page in the binary, which saves a build after each edit. */
async function serveFreshPage(context: BrowserContext): Promise<void> {
  const fresh = readFileSync(join(here, "dist/page.html"), "utf8");
  const scriptHash = /'sha256-[^']+'/;
  const isPage = ({ protocol, pathname }: URL) => protocol === "http:" && pathname === "/";

  await context.route(isPage, async (route) => {
    const response = await route.fetch();
    // The server's own additions are before the title.
    const [served] = (await response.text()).split("<title>");
    const head = served.replace(scriptHash, scriptHash.exec(fresh)?.[0] ?? "");
    await route.fulfill({ response, body: head + fresh.slice(fresh.indexOf("<title>")) });
  });
}

/** Opens another tab of a browser. The tabs of one context share their storage. */
export async function openIn(context: BrowserContext, url: string): Promise<Opened> {
  const page = await context.newPage();
  const problems: string[] = [];
  page.on("console", (message) => {
    if (message.type() === "error" || message.type() === "warning") problems.push(message.text());
  });
  page.on("pageerror", (error) => problems.push(String(error)));
  page.on("request", (request) => {
    const isOwnServer = request.url().startsWith(`${new URL(url).origin}/`);
    if (!isOwnServer && !/^(file|blob|data):/.test(request.url())) problems.push(`asked for ${request.url()}`);
  });
  await page.goto(url);
  await page.locator(".page, .refusal").first().waitFor();
  return { page, problems };
}

let shared: Opened | null = null;

/** Like `open`, but always in the same tab, which takes a fraction of the time. */
export async function reopen(browser: Browser, url: string): Promise<Opened> {
  if (shared === null) return (shared = await open(browser, url));
  const { page, problems } = shared;
  await page.evaluate(() => localStorage.clear());
  await page.setViewportSize(DESKTOP);
  await page.emulateMedia({ colorScheme: "light" });
  problems.length = 0;
  // A new query makes the browser load the page again, even if only its fragment differs.
  await page.goto(url.replace(/#|$/, `?${Math.random()}$&`));
  await page.locator(".page, .refusal").first().waitFor();
  return shared;
}

export async function showTab(page: Page, name: string): Promise<void> {
  await page.getByRole("tab", { name, exact: true }).press("Enter");
}

/** Returns what axe-core rates as serious or critical. */
export async function seriousViolations(page: Page): Promise<string[]> {
  // Legacy mode checks the page in place, without opening another one.
  const { violations } = await new AxeBuilder({ page }).setLegacyMode().analyze();
  return violations
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`);
}

/** Asserts that the page does not scroll sideways, and on a desktop that neither it nor the cluster scrolls at all. */
export async function assertFits(page: Page, what = "the page"): Promise<void> {
  const excess = await page.evaluate(async () => {
    // Pictures adapt to a new size in the next frame.
    for (let frame = 0; frame < 2; frame++) await new Promise(requestAnimationFrame);
    const boxes = [document.documentElement, ...document.querySelectorAll(".stage")];
    return boxes.flatMap(({ tagName, scrollWidth, clientWidth, scrollHeight, clientHeight }) => [
      ...(scrollWidth > clientWidth + 1 ? [`${tagName} is ${scrollWidth - clientWidth} px too wide`] : []),
      ...(innerWidth > 800 && scrollHeight > clientHeight + 1
        ? [`${tagName} is ${scrollHeight - clientHeight} px too high`]
        : []),
    ]);
  });
  assert.deepEqual(excess, [], `${what} at ${JSON.stringify(page.viewportSize())}: ${excess}`);
}
