/** Does in the browser what a student does in the course, and reads what the student sees. */

import assert from "node:assert/strict";
import { join } from "node:path";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import type { Input } from "../src/play/connection.ts";
import { download, MODULE, type Opened, open } from "./browser.ts";
import { writeCourse } from "./lesson-runs.ts";
import { IS_WASM, type Server, serveWith } from "./simulator.ts";

export const PROJECTOR = { width: 1280, height: 720 };
export const PHONE = { width: 390, height: 844 };
const WAIT_MS = 10_000;

/** Offers chapters with a simulator: by `highwater learn`, or with SIMULATOR=wasm as one offline file. */
export async function startCourse(...files: string[]): Promise<Server> {
  if (!IS_WASM) return serveWith("learn", "--port", "0", ...files);
  return { url: `file://${writeCourse(...files, "--simulator", MODULE)}#`, stop: async () => {} };
}

export async function visit(browser: Browser, url: string, options: BrowserContextOptions = {}): Promise<Opened> {
  const offline = url.startsWith("file:");
  const opened = await open(browser, url, { offline, viewport: PROJECTOR, reducedMotion: "reduce", ...options });
  await idle(opened.page);
  return opened;
}

/** Waits until the simulator has answered. Playwright's own polling would take longer than most answers. */
export function idle(page: Page): Promise<void> {
  return page.evaluate(async () => {
    do await new Promise((resolve) => setTimeout(resolve, 5));
    while (document.querySelector(".play-busy") !== null);
  });
}

export const control = (name: string) => `[data-control="${name}"]`;
export const has = (page: Page, selector: string) =>
  page.evaluate((it) => document.querySelector(it) !== null, selector);
export const headline = (page: Page) => page.locator("h1").innerText();

/** Clicks with the mouse, and fails at once if the element is missing, disabled or covered. */
export async function click(page: Page, selector: string): Promise<void> {
  const point = await page.evaluate((selector) => {
    const element = document.querySelector(selector);
    if (element === null || element.matches(":disabled")) return null;
    element.scrollIntoView({ block: "center" });
    const { left, top, width, height } = element.getBoundingClientRect();
    const middle = { x: left + width / 2, y: top + height / 2 };
    return element.contains(document.elementFromPoint(middle.x, middle.y)) ? middle : null;
  }, selector);
  assert.ok(point !== null, `${selector} cannot be clicked.`);
  await page.mouse.click(point.x, point.y);
  await idle(page);
}

export const openTab = (page: Page, tab: string) => click(page, `#chapter-tab-${tab}`);

export async function openChapter(page: Page, name: string): Promise<void> {
  if (!(await has(page, ".contents"))) await click(page, control("contents"));
  await click(page, `[data-chapter^="${name}"]`);
}

/** Goes to the list of chapters, from a chapter or from Details. */
export async function showContents(page: Page): Promise<void> {
  await page.locator(".page").waitFor();
  while (!(await has(page, ".contents"))) {
    await page.getByRole("button", { name: /^(Chapters|← Chapters|← Back to the chapter|Lesson view)$/ }).click();
    await idle(page);
  }
}

/** Waits until the list of chapters has a tick for a chapter's Check, which may come from another tab. */
export function showsSolved(page: Page, chapter: string): Promise<void> {
  return page.locator(`[data-chapter="${chapter}"] [data-finished="true"]`, { hasText: "Check" }).waitFor();
}

/** Starts the quiz of the first lab, with the seed of a student's name. */
export async function takeQuiz(page: Page, student: string): Promise<void> {
  await showContents(page);
  await page.getByRole("button", { name: "Labs" }).click();
  await idle(page);
  await page.getByRole("button", { name: "Ask the class" }).click();
  await page.getByLabel("Your name").fill(student);
  await page.getByRole("button", { name: "Start my run" }).click();
  await page.getByText("This is the run of").waitFor();
}

/** Clicks a control, which may be behind "More". */
export async function press(page: Page, name: string): Promise<void> {
  if (!(await has(page, control(name)))) await click(page, control("more"));
  await click(page, control(name));
}

async function choose(page: Page, name: string, value: string): Promise<void> {
  const isBehindMore = !(await has(page, control(name)));
  if (isBehindMore) await click(page, control("more"));
  await page.selectOption(control(name), value, { timeout: 5000 });
  await idle(page);
  if (isBehindMore) await click(page, control("close"));
}

/** Opens a form, changes some of its fields, and submits it. */
export async function fillIn(page: Page, form: string, fields: Record<string, string | number> = {}): Promise<void> {
  await press(page, form);
  for (const [name, value] of Object.entries(fields)) {
    const field = `dialog [name="${name}"]`;
    if (await has(page, `${field} option`)) await page.selectOption(field, String(value));
    else await page.fill(field, String(value));
  }
  await click(page, 'dialog [type="submit"]');
}

export async function type(page: Page, text: string): Promise<void> {
  // Try has no terminal, but Type can take over its session.
  const isInTry = await has(page, '[data-tab="try"]');
  if (isInTry) await click(page, "#chapter-tab-type");
  if (isInTry && (await has(page, control("shared_cluster")))) await click(page, control("shared_cluster"));

  if (!(await has(page, ".terminal"))) await click(page, control("terminal"));
  await page.fill(".terminal-line textarea", text);
  await page.keyboard.press("Enter");
  await idle(page);
  if (isInTry) await click(page, "#chapter-tab-try");
}

/** Turns inputs of the simulator into the clicks that cause them. */
export async function perform(page: Page, ...inputs: Input[]): Promise<void> {
  for (const input of inputs) await performOne(page, input);
}

async function performOne(page: Page, input: Input): Promise<void> {
  if ((input.kind === "send" || input.kind === "acks") && (await has(page, control("sender")))) {
    await choose(page, "sender", input.target);
  }

  switch (input.kind) {
    case "send": {
      const route = input.key
        ? `key ${input.key}`
        : input.partition === undefined
          ? ""
          : `partition ${input.partition}`;
      if (route !== "" || (await has(page, control("route")))) await choose(page, "route", route);
      assert.equal((await page.textContent(control("send")))?.split(" ").at(-1), input.name);
      return press(page, "send");
    }
    case "acks":
      return choose(page, "acks", input.acks);
    case "wait":
      assert.equal(input.ms % WAIT_MS, 0, "No button waits for that long.");
      for (let ms = 0; ms < input.ms; ms += WAIT_MS) await click(page, control("wait"));
      return;
    case "lines":
      return type(page, input.text);
    case "min_isr":
      return fillIn(page, "min_isr", { topic: input.topic, min_isr: input.min_isr });
    default:
      return "target" in input ? chooseInMenu(page, input) : press(page, input.kind);
  }
}

async function chooseInMenu(page: Page, { kind, target, ...rest }: { kind: string; target: string }): Promise<void> {
  const details = Object.entries(rest).map(([key, value]) => `[data-${key}="${value}"]`);
  const item = `[data-act="${kind}"]${details.join("")}`;
  await click(page, `[data-menu="${target}"]`);
  if (!(await has(page, item)) && (await has(page, '[data-act="more"]'))) await click(page, '[data-act="more"]');
  await click(page, item);
}

/** Returns what the picture shows, under the keys of a claim's `then`. Lists are sorted. */
export function seen(page: Page) {
  return page.evaluate(() => {
    const all = (selector: string) => [...document.querySelectorAll<HTMLElement>(selector)];
    const letters = (selector: string) =>
      all(`${selector} .label`)
        .map(({ textContent }) => textContent)
        .sort();
    const brokers = (partition: string | undefined, role: string) =>
      all(`.cv-broker:has(${role}[data-partition="${partition}"])`)
        .map(({ dataset }) => Number(dataset.broker?.split("-").at(-1)))
        .sort();
    const partitions = all(".cv-heading").map(({ dataset }) => dataset.partition ?? "");

    return {
      lost: [...new Set(letters('.chip[data-state="lost"]'))],
      acknowledged: letters(':is([data-shelf="acknowledged"], [data-shelf="assumed"])'),
      waiting: letters('[data-shelf="waiting"]'),
      failed: letters('[data-shelf="failed"]'),
      read: letters('[data-shelf="processed"]'),
      leader: Object.fromEntries(partitions.map((name) => [name, brokers(name, ".cv-leads").at(0) ?? null])),
      isr: Object.fromEntries(partitions.map((name) => [name, brokers(name, ".cv-isr")])),
    };
  });
}

export const isSolved = (page: Page) => has(page, '.ticks[data-solved="true"]');

/** Returns the path of the downloaded file. A personal course knows the name already. */
export async function handIn(page: Page, student?: string): Promise<string> {
  await click(page, control("hand_in"));
  if (student !== undefined) await page.fill('[name="student"]', student);
  return download(page, "Save the file");
}

/** Saves a screenshot for a person to look at, if SCREENSHOTS names a folder. */
export async function keepScreenshot(page: Page, name: string): Promise<void> {
  const folder = process.env.SCREENSHOTS;
  if (folder !== undefined) await page.screenshot({ path: join(folder, `${name}.png`), fullPage: true });
}
