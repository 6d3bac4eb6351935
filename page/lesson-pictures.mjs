// Takes screenshots of every tab of every chapter, for a person to look at.
//
//   node lesson-pictures.mjs COURSE FOLDER [--phone] [--dark] [--lessons 1,6,12] [--tabs watch,try,type,check]
//
// COURSE is the file that `highwater learn --html` writes, or the address that `highwater learn` prints.
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { chromium } from "playwright-core";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    phone: { type: "boolean" },
    dark: { type: "boolean" },
    lessons: { type: "string" },
    tabs: { type: "string" },
  },
});
const [course, folder] = positionals;
mkdirSync(folder, { recursive: true });

const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: process.getuid?.() === 0 ? ["--no-sandbox"] : [],
});
const page = await browser.newPage({
  viewport: values.phone ? { width: 390, height: 844 } : { width: 1280, height: 720 },
  colorScheme: values.dark ? "dark" : "light",
  reducedMotion: "reduce",
});
page.on("pageerror", (error) => console.error(error));
const shoot = (name) => page.screenshot({ path: join(folder, `${name}.png`), fullPage: true });

const has = async (selector) => (await page.locator(selector).count()) > 0;
const idle = () => page.locator(".play-busy").first().waitFor({ state: "detached" });
const control = (name) => `[data-control="${name}"]:enabled`;

async function click(selector, index = 0) {
  await page.locator(selector).nth(index).click();
  await idle();
}

await page.goto(course.startsWith("http") ? course : pathToFileURL(resolve(course)).href);
await page.locator(".learn h1").waitFor();
await idle();

if (await has(".contents")) {
  await shoot("00-contents");
  const numbers = await page.locator(".contents .number").allInnerTexts();
  for (const [index, number] of numbers.entries()) {
    if (values.lessons !== undefined && !values.lessons.split(",").map(Number).includes(Number(number))) continue;
    await click(".contents li button", index);
    await shootChapter(number.padStart(2, "0"));
    await click(control("contents"));
  }
} else await shootChapter("01");
await browser.close();

async function shootChapter(prefix) {
  const shooters = { watch: shootWatch, try: shootTry, type: shootType, check: shootCheck };
  for (const tab of values.tabs?.split(",") ?? Object.keys(shooters)) {
    if (await has(`#chapter-tab-${tab}`)) await click(`#chapter-tab-${tab}`);
    if (await has(`[data-tab="${tab}"]`)) await shooters[tab](`${prefix}-${tab}`);
  }
}

async function shootWatch(prefix) {
  await shootToLastStop(`${prefix}-0`);
  const answers = await page.locator("[data-variant]").count();
  for (let answer = 1; answer <= answers; answer++) {
    await click("[data-variant]", answer - 1);
    await shootToLastStop(`${prefix}-${answer}`);
    if (answer < answers) await click(".next");
  }
}

async function shootToLastStop(prefix) {
  for (let stop = 1; ; stop++) {
    await shoot(`${prefix}-stop-${stop}`);
    if (await has('.dots[data-last="true"]')) return;
    await click(".next");
  }
}

async function shootTry(prefix) {
  await shoot(`${prefix}-1`);
  if (!(await has(control("send")))) return;
  await click(control("send"));
  await shoot(`${prefix}-2`);
  // An untouched session gives way to the start of Type.
  await click(control("restart"));
}

async function shootType(prefix) {
  for (let prompt = 1; ; prompt++) {
    if (await has(control("insert"))) {
      await click(control("insert"));
      await click(control("enter"));
    }
    await shoot(`${prefix}-${prompt}`);
    if (await has('.dots[data-last="true"]')) return;
    await click(".next");
  }
}

async function shootCheck(prefix) {
  await shoot(`${prefix}-1`);
  for (const name of ["hint", "terminal"]) if (await has(control(name))) await click(control(name));
  await shoot(`${prefix}-2`);
}
