/** Runs `highwater grade`. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { PROGRAM, scratchFile } from "./browser.ts";

/** Returns what it prints, whether the tasks are solved or not. */
export function grade(...args: string[]): string {
  const { status, stdout, stderr } = spawnSync(PROGRAM, ["grade", ...args], { encoding: "utf8" });
  assert.ok(status === 0 || status === 1, stderr);
  return stdout;
}

/** Marks a student's file with this text. */
export function gradeText(text: string, ...chapters: string[]): string {
  const path = scratchFile("student.json");
  writeFileSync(path, text);
  return grade(...chapters, path);
}
