#!/usr/bin/env node
// Remakes docs/images/lesson.gif from the film of the lesson on an unclean election. Needs Chromium and FFmpeg.
//
//   page/lesson-animation.mjs BINARY
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { chromium } from "playwright-core";

const LESSON = "lesson-06-unclean-election";
const LAST_HEADLINE = "D and E are lost";
const SCREEN = { width: 880, height: 495 };
/** A frame has 160 ms of the page's motion and lasts 80 ms, so the animation is twice as fast as the lesson. */
const PAGE_MS = 160;
const FRAME_MS = 80;
const STOP_MS = 2200;
/** With one palette and no dithering, a frame stores only the pixels that have changed. */
const ONE_PALETTE = "split[all][frames];[all]palettegen[palette];[frames][palette]paletteuse=dither=none";

if (process.argv.length !== 3) {
  console.error("usage: page/lesson-animation.mjs BINARY");
  process.exit(2);
}
const scratch = mkdtempSync(join(tmpdir(), "highwater-animation-"));
process.on("exit", () => rmSync(scratch, { recursive: true, force: true }));
const html = join(scratch, "lesson.html");
execFileSync(resolve(process.argv[2]), ["learn", LESSON, "--html", html]);

const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: process.getuid?.() === 0 ? ["--no-sandbox"] : [],
});
const page = await browser.newPage({ viewport: SCREEN, colorScheme: "light" });
await page.goto(pathToFileURL(html).href);
await page.locator(".cv-frame").waitFor();
// With a stopped clock, the frames do not depend on the speed of this machine.
await page.clock.install({ time: 0 });
await page.clock.pauseAt(60_000);

/** The entries of FFmpeg's `concat` list. */
const frames = [];
await addFrame(STOP_MS);
while (!(await page.locator("h1").innerText()).startsWith(LAST_HEADLINE)) {
  await page.keyboard.press("ArrowRight");
  while ((await page.locator(".cv-frame").getAttribute("aria-busy")) === "true") {
    await addFrame(FRAME_MS);
    await page.clock.runFor(PAGE_MS);
  }
  await addFrame(STOP_MS);
}
await addFrame(STOP_MS);
await browser.close();

const gif = fileURLToPath(new URL("../docs/images/lesson.gif", import.meta.url));
const list = join(scratch, "frames.txt");
writeFileSync(list, frames.join(""));
const input = ["-f", "concat", "-i", list];
// FFmpeg ignores the last duration of the list, and uses -final_delay, which is in hundredths of a second.
const timing = ["-fps_mode", "vfr", "-final_delay", `${STOP_MS / 10}`];
execFileSync("ffmpeg", ["-y", "-loglevel", "error", ...input, "-vf", ONE_PALETTE, ...timing, gif]);

async function addFrame(/** @type {number} */ ms) {
  const name = `${frames.length}.png`;
  await page.screenshot({ path: join(scratch, name), animations: "disabled" });
  frames.push(`file ${name}\nduration ${ms}ms\n`);
}
