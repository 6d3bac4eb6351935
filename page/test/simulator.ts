/**
 * Opens the page with a simulator behind it: `highwater ui`, or with SIMULATOR=wasm the WebAssembly module in a file.
 * The same tests run against both.
 */

import assert from "node:assert/strict";
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createInterface } from "node:readline";
import type { Browser, Page } from "playwright-core";
import { type Call, Runner } from "../src/runner/runner.ts";
import { MODULE, type Opened, open, PROGRAM, pageWithModule } from "./browser.ts";

export const IS_WASM = process.env.SIMULATOR === "wasm";

export interface Server {
  /** The printed address, with the token. */
  readonly url: string;
  stop(): Promise<void>;
}

const children = new Set<ChildProcess>();
process.on("exit", () => {
  for (const child of children) child.kill();
});

export function serve(...args: string[]): Promise<Server> {
  return serveWith("ui", ...args);
}

export async function serveWith(command: "ui" | "learn", ...args: string[]): Promise<Server> {
  assert.ok(existsSync(PROGRAM), `There is no ${PROGRAM}. Build it with cargo build, or set HIGHWATER to its path.`);
  const child = spawn(PROGRAM, [command, ...args], { stdio: ["ignore", "pipe", "ignore"] });
  children.add(child);
  const exited = once(child, "exit");
  const [line] = await Promise.race([once(createInterface(child.stdout), "line"), exited]);
  assert.match(String(line), /^Open http/);
  const stop = async () => {
    child.kill();
    await exited;
  };
  return { url: String(line).slice("Open ".length), stop };
}

/** Returns the page's interface to a server, without a browser. A refusal or a crash fails the test. */
export function runnerOf(server: Server | null): Pick<Runner, "play" | "task"> {
  const send = async (call: Call, body: object) => {
    const { origin, hash } = new URL(server?.url ?? "");
    const headers = { Authorization: `Bearer ${hash.replace("#token=", "")}` };
    const response = await fetch(`${origin}/v1/${call}`, { method: "POST", headers, body: JSON.stringify(body) });
    const text = await response.text();
    assert.doesNotMatch(text, /^\{"(refused":\{|crash")/);
    return text;
  };
  const runner = new Runner({ send, stop: () => {} });
  return { play: runner.play.bind(runner), task: runner.task.bind(runner) };
}

export async function startSimulator(): Promise<Server> {
  return IS_WASM ? { url: `${pageWithModule(MODULE)}#`, stop: async () => {} } : serve();
}

let shared: Promise<Server> | null = null;

/** Opens the page with this fragment, in a context of its own. */
export async function openSimulator(browser: Browser, fragment = ""): Promise<Opened> {
  shared ??= startSimulator();
  return openAt(browser, `${(await shared).url}&${fragment}`);
}

/** Opens free play on an idle cluster, in Details. */
export async function openShell(browser: Browser, url?: string): Promise<Opened> {
  const fragment = "lab=free-play&tab=type";
  const opened = await (url === undefined ? openSimulator(browser, fragment) : openAt(browser, `${url}&${fragment}`));
  await opened.page.getByRole("button", { name: "Details" }).click();
  return opened;
}

export async function closeSimulator(): Promise<void> {
  await (await shared)?.stop();
}

export async function openAt(browser: Browser, url: string): Promise<Opened> {
  return open(browser, url, { offline: url.startsWith("file:") });
}

/** Returns the digest in the footer, once there is one. */
export function digest(page: Page): Promise<string> {
  return page
    .getByRole("contentinfo")
    .locator("code", { hasText: /^b3[0-9a-f]+$/ })
    .innerText();
}

/**
 * Saves the run, and asserts that the command in the footer names the file, or else the built-in `lab`, and that with the
 * file it gives the digest in the footer.
 */
export async function assertSavedRunRepeats(page: Page, lab?: string): Promise<void> {
  const pending = page.waitForEvent("download");
  await page.getByRole("button", { name: "Save the run" }).press("Enter");
  const download = await pending;
  const [, verb, file, ...options] = (await page.locator(".reproduce").innerText()).split(" ");
  assert.equal(file, lab ?? download.suggestedFilename());
  const args = [verb, await download.path(), ...options, "--json"];
  const report = JSON.parse(spawnSync(PROGRAM, args, { encoding: "utf8", maxBuffer: 1 << 28 }).stdout);
  assert.deepEqual([report.verdict, report.digest], ["pass", await digest(page)]);
}
