/** The cluster view, the time line and the simulator's results compute many values by different means, and must agree. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { readFilmText } from "../src/film/read.ts";
import { PROGRAM, skipWithout } from "./browser.ts";
import { disagreements } from "./cluster-results.ts";

const skip = skipWithout(PROGRAM, existsSync(PROGRAM));

// The nightly sets the variable.
const kinds = process.env.HIGHWATER_LONG === undefined ? ["labs"] : ["labs", "anomalies"];

for (const kind of kinds) {
  test(`the parts of the page agree in all ${kind}`, { skip }, async (context) => {
    const folder = mkdtempSync(join(tmpdir(), "highwater-agreement-"));
    context.after(() => rmSync(folder, { recursive: true }));
    const names = readdirSync(`../scenarios/${kind}`).filter((name) => name.endsWith(".json"));
    assert.ok(names.length > 0);
    for (const name of names) {
      const film = join(folder, name);
      const args = ["run", `../scenarios/${kind}/${name}`, "--seed", "7", "--film", film];
      // Other tests check the verdict.
      await new Promise((resolve) => execFile(PROGRAM, args, { timeout: 120_000, maxBuffer: 1 << 26 }, resolve));
      assert.deepEqual(disagreements(readFilmText(readFileSync(film, "utf8"))), [], name);
    }
  });
}
