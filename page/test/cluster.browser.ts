/** Tests of the cluster view in a browser: keyboard, users' text, cuts, and clusters of any size. */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { buildSync } from "esbuild";
import type { Browser, Page } from "playwright-core";
import { launch, seriousViolations } from "./browser.ts";
import type { Harness, Shown } from "./cluster-harness.tsx";
import { flawsOfLayout } from "./lesson-layout.ts";

declare const harness: Harness;

let browser: Browser;
let page: Page;
const errors: string[] = [];

before(async () => {
  const bundled = (entry: string) =>
    buildSync({ entryPoints: [entry], bundle: true, write: false }).outputFiles[0].text;
  browser = await launch();
  page = await (await browser.newContext({ viewport: { width: 1280, height: 720 }, offline: true })).newPage();
  page.on("pageerror", (error) => errors.push(String(error)));
  await page.setContent(
    `<!doctype html><html lang="en"><title>Cluster</title><style>${bundled("src/page.css")}</style><main style="width:56rem;height:22rem"></main>`,
  );
  await page.addScriptTag({ content: bundled("test/cluster-harness.tsx") });
});
after(async () => {
  await browser?.close();
  assert.deepEqual(errors, []);
});

const show = (shown: Shown) => page.evaluate((shown) => harness.show(shown), shown);
const focused = () => page.evaluate(() => document.activeElement?.getAttribute("title") ?? "");

test("a broker's menu works by keyboard, and offers what its status allows", async () => {
  await show({ brokers: 3, partitions: 1 });
  await page.getByRole("button", { description: "broker-1, running" }).press("Space");
  const items = () => page.getByRole("menuitem").allInnerTexts();
  assert.deepEqual((await items()).slice(0, 5), [
    "Kill",
    "Stop cleanly",
    "Pause",
    "Cut off from all",
    "Cut from broker-2",
  ]);
  assert.deepEqual(await seriousViolations(page), []);
  for (const key of ["ArrowUp", "Enter"]) await page.keyboard.press(key);
  assert.deepEqual(await page.evaluate(() => harness.acts), [{ kind: "cut", target: "broker-1", other: "shop" }]);
  assert.equal(await focused(), "broker-1, running");

  for (const key of ["Tab", "Enter"]) await page.keyboard.press(key);
  await page.getByRole("menu", { name: "broker-2" }).waitFor();
  assert.equal((await items())[0], "Start");
  await page.keyboard.press("Escape");
  await page.getByRole("menu").waitFor({ state: "detached" });
  assert.equal(await focused(), "broker-2, dead");
});

test("keys, values and names are text", async () => {
  const markup = `<img src=x onerror="throw 1">`;
  const producers = [
    { name: markup, status: "running", acknowledged: 0, waiting: 0, failed: 1, lost: 0, error: markup },
  ] as const;
  await show({
    brokers: 3,
    partitions: 1,
    record: { key: markup, value: "\0".repeat(100_000) },
    changes: { producers },
  });
  assert.equal(await page.locator("main img").count(), 0);
  assert.equal(await page.locator(".cv-cell").first().innerText(), "<img …:·····…");
  assert.ok((await page.locator(".cv-card").innerText()).includes(markup));
});

test("a cut is a broken wire, and a travelling record lies between its ends", async () => {
  const links = [{ from: "broker-1", to: "broker-3", kind: "cut" }] as const;
  await show({
    brokers: 3,
    partitions: 1,
    changes: { links, flights: [{ from: "shop", to: "broker-1", progress: 0.5 }] },
  });
  await page.getByText("Cut: broker-1 cannot reach broker-3").waitFor();
  const boxOf = async (selector: string) =>
    (await page.locator(selector).first().boundingBox()) ?? assert.fail(selector);
  const [gap, first, card, flight] = await Promise.all(
    [".cv-break", ".cv-broker", ".cv-card", ".cv-flight"].map(boxOf),
  );
  assert.ok(gap.y > first.y + first.height && gap.x < first.x);
  assert.ok(card.x + card.width < flight.x && flight.x < first.x);
});

test("clusters of any size fit, and say what is left out", async () => {
  const many = <T>(make: (name: string) => T) =>
    Array.from({ length: 30 }, (_, index) => make(`a-long-name-of-client-${index}`));
  const changes = {
    producers: many(
      (name) => ({ name, status: "running", acknowledged: 1e9, waiting: 1e6, failed: 1, lost: 1 }) as const,
    ),
    consumers: many((name) => ({ name, status: "paused", positions: [{ partition: "orders-0", offset: 3 }] }) as const),
  };
  for (const shown of [
    { brokers: 3, partitions: 0 },
    { brokers: 3, partitions: 7, changes },
    { brokers: 12, partitions: 200 },
    { brokers: 60, partitions: 3000, changes },
  ]) {
    await show(shown);
    const excess = await page
      .locator(".cv")
      .evaluate((view) => [view.scrollWidth - view.clientWidth, view.scrollHeight - view.clientHeight]);
    assert.deepEqual(excess, [0, 0], `${shown.brokers} brokers, ${shown.partitions} partitions`);
  }
  const text = await page.locator(".cv").innerText();
  assert.match(text, /150 of 3,000 partitions affected/);
  assert.match(text, /Not shown: 48 brokers, 29 consumers and \d+ producers or groups/);
  await page.getByRole("combobox", { name: "Partition to show" }).selectOption("orders-2999");
  await page.getByRole("img", { name: "orders-2999, out of the ISR" }).waitFor();
});

test("the frames of an ISR leave out the broker between them, with letters and with bars", async () => {
  for (const letters of [undefined, ["A"]]) {
    await show({ brokers: 3, partitions: 3, letters });
    const count = (broker: number, piece: string) => page.locator(`[data-broker="broker-${broker}"] ${piece}`).count();
    for (const broker of [1, 3]) assert.equal(await count(broker, ".cv-isr.cv-opens.cv-closes"), 3);
    assert.deepEqual([await count(2, ".cv-isr"), await count(2, ".cv-spine")], [0, 3]);
  }
});

test("a cut between brokers is not drawn on the wire to the controller", async () => {
  const marksOfCut = async (to: string) => {
    await show({
      brokers: 3,
      partitions: 1,
      letters: ["A"],
      changes: { links: [{ from: "broker-1", to, kind: "cut" }] },
    });
    return [await page.locator(".cv-break").count(), await page.locator('[data-link="cut"]').count()];
  };
  assert.deepEqual(await marksOfCut("broker-3"), [1, 0]);
  assert.deepEqual(await marksOfCut("controller-101"), [0, 1]);
});

test("in a session, a rack has a menu, and a broker's requests can be held", async () => {
  await show({ brokers: 3, partitions: 1, letters: ["A"] });
  for (const [target, name] of [
    ["rack:r2", "Start"],
    ["broker-3", "Hold its Fetch requests"],
  ]) {
    await page.locator(`[data-menu="${target}"]`).click();
    await page.getByRole("menuitem", { name }).click();
  }
  assert.deepEqual(await page.evaluate(() => harness.acts.slice(-2)), [
    { kind: "start", target: "rack:r2" },
    { kind: "hold", target: "broker-3", api: "Fetch" },
  ]);
  assert.deepEqual(await seriousViolations(page), []);
});

test("letters fit above a terminal and on a phone, and the oldest become a count", async () => {
  const alphabet = [..."ABCDEFGHIJKLMNOPQRSTUVWXYZ"];
  for (const [width, height] of [
    [1280, "300px"],
    [390, "auto"],
  ] as const) {
    await page.setViewportSize({ width, height: 720 });
    await page.locator("main").evaluate(async (main, height) => {
      main.style.cssText = `margin:12px;height:${height}`;
      // The view measures its box in the frame after the change.
      for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
    }, height);

    for (const partitions of [1, 3, 6]) {
      for (const letters of [["Melding 1", "Melding 2"], alphabet]) {
        await show({ brokers: 3, partitions, letters });
        assert.deepEqual(await flawsOfLayout(page, 10), [], `${width} px, ${partitions} × ${letters.length}`);
      }
    }
    const [count, ...rest] = await page.locator(".cv-slots").first().locator("li").allInnerTexts();
    assert.deepEqual(rest, alphabet.slice(Number.parseInt(count, 10)));
  }
});
