#!/usr/bin/env node
// Remakes docs/images from the files that the manual's own commands write. Needs Chromium and pngquant.
//
//   page/manual-pictures.mjs BINARY
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath, pathToFileURL } from "node:url";
import { chromium } from "playwright-core";

const PAGES = ["docs/index.md", "docs/guides/test-a-service.md", "docs/guides/write-a-failover.md"];
const SCREEN = { width: 1280, height: 720 };
/** Each picture of a run, and the file that shows it. */
const RUNS = {
  "acks-1-loses.png": "index/run.html",
  "first-program.png": "test-a-service/pages/billing-seed-1.html",
};

if (process.argv.length !== 3) {
  console.error("usage: page/manual-pictures.mjs BINARY");
  process.exit(2);
}
const binary = resolve(process.argv[2]);
const root = fileURLToPath(new URL("..", import.meta.url));
const images = join(root, "docs/images");
const scratch = mkdtempSync(join(tmpdir(), "highwater-pictures-"));
process.on("exit", () => rmSync(scratch, { recursive: true, force: true }));
const files = join(scratch, "files");
execFileSync(join(root, ".ci/manual"), ["--keep", files, binary, ...PAGES], { cwd: root, stdio: "inherit" });
copyFileSync(join(files, "write-a-failover/incident.svg"), join(images, "incident.svg"));

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium" });
const page = await browser.newPage({ viewport: SCREEN, colorScheme: "light", reducedMotion: "reduce" });
for (const [name, file] of Object.entries(RUNS)) {
  await page.goto(pathToFileURL(join(files, file)).href);
  await page.locator(".time-slider").waitFor();
  await save(name);
}
await saveLivePage();
await browser.close();

/** Saves a screenshot with a palette, which makes it much smaller. */
async function save(/** @type {string} */ name) {
  const input = await page.screenshot({ fullPage: true, animations: "disabled" });
  writeFileSync(join(images, name), execFileSync("pngquant", ["--nofs", "--strip", "-"], { input }));
}

async function saveLivePage() {
  const options = ["--fast", "--topic", "orders:3:3", "--ui", "--port", "0", "--json", "--exit-on-stdin-close"];
  const cluster = spawn(binary, ["up", ...options], { stdio: ["pipe", "pipe", "inherit"] });
  const line = await createInterface(cluster.stdout)[Symbol.asyncIterator]().next();
  if (line.done) throw new Error("highwater up did not start");
  const { bootstrap, control, token, ui } = JSON.parse(line.value);
  await page.goto(ui);
  const produce = ["kafka-console-producer", "--bootstrap-server", bootstrap, "--topic", "orders"];
  const input = Array.from({ length: 12 }, (_, number) => `k${number}\torder-${number}\n`).join("");
  execFileSync(binary, [...produce, "--reader-property", "parse.key=true"], { input });
  const env = { ...process.env, HIGHWATER_TOKEN: token };
  execFileSync(binary, ["ctl", "--control", control, "kill", "broker-1"], { env });
  await page
    .getByText(/fenced/)
    .first()
    .waitFor();
  await save("live.png");
  cluster.stdin.end();
  await once(cluster, "exit");
}
