/** Solves the three Checks with a form, at a phone's width and with the keyboard alone, and has `grade` mark them. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { dirname, resolve } from "node:path";
import { after, test } from "node:test";
import type { Page } from "playwright-core";
import { assertFits, launch, PROGRAM, scratchFile, seriousViolations } from "./browser.ts";
import { grade } from "./grade.ts";
import { control, has, headline, idle, keepScreenshot, PHONE, PROJECTOR, startCourse, visit } from "./student.ts";

const [SEEDS, INVARIANTS, DESIGN] = ["lesson-22-seeds", "lesson-23-invariants", "lesson-24-design"];
/** More than any screen has controls. */
const MAX_TABS = 60;

const browser = await launch();
const server = await startCourse(SEEDS, INVARIANTS, DESIGN);
after(() => Promise.all([browser.close(), server.stop()]));

async function tabTo(page: Page, selector: string): Promise<void> {
  for (let tabs = 0; !(await has(page, `${selector}:focus`)); tabs++) {
    assert.ok(tabs < MAX_TABS, `The key Tab does not lead to ${selector}.`);
    await page.keyboard.press("Tab");
  }
}

async function settled(page: Page): Promise<void> {
  await idle(page);
  await page.locator('.attack[aria-busy="true"]').waitFor({ state: "detached", timeout: 300_000 });
}

async function activate(page: Page, selector: string): Promise<void> {
  await tabTo(page, selector);
  await page.keyboard.press("Enter");
  await settled(page);
}

async function choose(page: Page, choices: Record<string, string | number>): Promise<void> {
  for (const [name, value] of Object.entries(choices)) {
    const field = `select[name="${name}"]`;
    await tabTo(page, field);
    const key = (await page.inputValue(field)) < String(value) ? "ArrowDown" : "ArrowUp";
    while ((await page.inputValue(field)) !== String(value)) await page.keyboard.press(key);
  }
  await settled(page);
}

async function write(page: Page, name: string, text: string): Promise<void> {
  await tabTo(page, `[name="${name}"]`);
  await page.keyboard.press("ControlOrMeta+a");
  await page.keyboard.type(text);
}

async function openCheck(page: Page, chapter: string): Promise<void> {
  if (!(await has(page, ".contents"))) await activate(page, control("contents"));
  await activate(page, `[data-chapter="${chapter}"]`);
  await page.keyboard.press("c");
  await page.locator(".attack").waitFor();
  await settled(page);
}

/** Returns the headline of the result, and prints how long the student has waited for it. */
async function attack(page: Page, button = "attack"): Promise<string> {
  const start = performance.now();
  await activate(page, control(button));
  const result = await headline(page);
  if (process.env.TIMES) console.log(`${((performance.now() - start) / 1000).toFixed(1)} s: ${result}`);
  return result;
}

/** Steps through the run on the screen, and returns the words of all its stops. */
async function watch(page: Page): Promise<string> {
  const words = [];
  while (await has(page, `${control("step")}[data-last="false"]`)) {
    await activate(page, control("step"));
    words.push(await page.innerText(".words"));
  }
  return words.join("\n");
}

async function saveBy(page: Page, selector: string): Promise<string> {
  const pending = page.waitForEvent("download");
  await activate(page, selector);
  const file = await pending;
  const path = scratchFile(file.suggestedFilename());
  await file.saveAs(path);
  return path;
}

async function handIn(page: Page): Promise<string> {
  await activate(page, control("hand_in"));
  await write(page, "student", "Åse");
  return saveBy(page, 'dialog [type="submit"]');
}

/** Saves the scenario, and returns the exit codes of the commands that the page shows for it. */
async function runCommands(page: Page): Promise<(number | null)[]> {
  const cwd = dirname(await saveBy(page, control("save_scenario")));
  const commands = (await page.innerText(".attack-commands code")).split("\n");
  return commands.map((command) => spawnSync(resolve(PROGRAM), command.split(" ").slice(1), { cwd }).status);
}

async function assertUsable(page: Page, name: string): Promise<void> {
  assert.deepEqual(await seriousViolations(page), []);
  for (const viewport of [PROJECTOR, PHONE]) {
    await page.setViewportSize(viewport);
    await assertFits(page, name);
    await keepScreenshot(page, `attack-${name}-${viewport.width}`);
  }
}

const isSolved = (page: Page) => has(page, '[data-solution="solved"]');
const brokers = (page: Page) => page.locator(".cv-broker").count();

test("a student fails a design, watches the attack, repairs the design, and gets the mark", async () => {
  const { page, problems } = await visit(browser, server.url, { viewport: PHONE });
  await openCheck(page, DESIGN);
  assert.match(
    await page.innerText(".requirements p"),
    /^1 crash or lost disk loses nothing\. 1 crash stops writes for at most 30 s\./,
  );

  await choose(page, { brokers: 2, replicas: 2 });
  assert.equal(await brokers(page), 2);
  await assertUsable(page, "form");
  assert.equal(await attack(page), "One fault loses a message.");
  await assertUsable(page, "failed");
  assert.match(await watch(page), /Fault 1: kill broker-1\..* lost/s);
  await assertUsable(page, "watched");
  assert.deepEqual(await runCommands(page), [3, 0]);

  await choose(page, { min_isr: 2, acks: "all" });
  assert.equal(await attack(page), "One fault stops writes until the repair.");
  assert.match(await watch(page), /min\.insync\.replicas|in-sync/);
  assert.deepEqual(await runCommands(page), [0, 1]);

  await choose(page, { brokers: 3, min_isr: 1 });
  assert.equal(await attack(page), "Your design holds, but so does one with fewer brokers.");
  assert.equal(await attack(page, "no_design"), "That is not so: a design exists.");
  await choose(page, { brokers: 2 });
  assert.equal(await attack(page), "Your design holds, and no cheaper one does.");
  assert.match(await page.innerText(".attack-table"), /1 crash\t\d+\tnone\t\d+ s/);
  assert.match(await page.innerText(".words"), /It costs 2 brokers, .* about \d[\d.]* ms/);
  await assertUsable(page, "holds");
  assert.deepEqual(await runCommands(page), [0, 0]);

  await activate(page, '[data-requirement="2"]');
  await choose(page, { brokers: 3, racks: 3, replicas: 3, acks: "all" });
  assert.equal(await attack(page), "2 faults lose a message.");
  await choose(page, { min_isr: 2 });

  // The same button cancels.
  await tabTo(page, control("attack"));
  await page.keyboard.press("Enter");
  await page.getByText("Trying the plans of 2 faults").waitFor({ timeout: 60_000 });
  await page.keyboard.press("Enter");
  assert.deepEqual([await has(page, "progress"), await page.innerText(control("attack"))], [false, "Attack"]);

  await page.reload();
  await page.locator('[data-requirement="1"][data-solved="true"]').waitFor();
  await settled(page);
  assert.equal(await attack(page), "Your design holds, and no cheaper one does.");
  assert.equal(await isSolved(page), false);

  await activate(page, '[data-requirement="3"]');
  assert.equal(await attack(page, "no_design"), "You are right: no design exists.");
  assert.ok(await isSolved(page));
  assert.match(grade(DESIGN, await handIn(page)), /Åse +1 of 1 solved/);
  assert.deepEqual(problems, []);
});

test("a seed repeats its run, and another finds a loss", async () => {
  const { page, problems } = await visit(browser, server.url, { viewport: PHONE });
  await openCheck(page, SEEDS);
  let seed = Number(await page.inputValue('[name="seed"]'));

  assert.equal(await attack(page), `With seed ${seed}, nothing is broken.`);
  await attack(page);
  assert.match(await page.innerText(".words"), /exactly the same run/);
  assert.equal(await isSolved(page), false);

  await page.reload();
  await page.locator('[data-tick="reached"]').nth(1).waitFor();
  await settled(page);

  do await write(page, "seed", String(++seed));
  while ((await attack(page)).includes("nothing is broken"));
  await assertUsable(page, "seed");
  assert.match(await watch(page), /C is lost/);
  assert.deepEqual(await runCommands(page), [3, 3]);

  assert.ok(await isSolved(page));
  assert.match(grade(SEEDS, await handIn(page)), /Åse +1 of 1 solved/);
  assert.deepEqual(problems, []);
});

test("a sweep breaks the student's invariant, which must hold after the repair", async () => {
  const { page, problems } = await visit(browser, server.url, { viewport: PHONE });
  await openCheck(page, INVARIANTS);
  const sweep = async (count: string) => {
    await write(page, "invariant", `{ "always": { "client": "shop", "${count}": 0 } }`);
    return attack(page);
  };

  assert.equal(await attack(page), "10 of 10 seeds break your invariant.");
  assert.match(await page.innerText(".words"), /forbids more than the bug/);
  assert.equal(await sweep("lost"), "All 10 seeds keep your invariant.");
  await sweep("duplicatd");
  assert.match(await page.innerText(".foot .problem"), /did you mean "duplicated"/);
  assert.equal(await isSolved(page), false);

  assert.match(await sweep("duplicated"), /^\d of 10 seeds break your invariant/);
  await assertUsable(page, "invariant");
  assert.match(await watch(page), /B is in the log more than once/);
  assert.deepEqual(await runCommands(page), [3]);

  assert.ok(await isSolved(page));
  assert.match(grade(INVARIANTS, await handIn(page)), /Åse +1 of 1 solved/);
  assert.deepEqual(problems, []);
});
