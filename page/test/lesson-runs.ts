/** Makes the films of the built-in course with the binary. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { readFilmText } from "../src/film/read.ts";
import type { Run } from "../src/run/run.ts";
import { filmsOf, PROGRAM, scratchFile } from "./browser.ts";

/** The files of the course in its order. They are read from the checkout, so an edit needs no new binary. */
export const LESSON_FILES = readdirSync("../scenarios/lessons")
  .filter((name) => name.includes(process.env.CHAPTER ?? ""))
  .sort()
  .map((name) => `../scenarios/lessons/${name}`);

/** Returns the path of the file that `highwater learn --html` writes. */
export function writeCourse(...args: string[]): string {
  const path = scratchFile("course.html");
  const { status, stderr } = spawnSync(PROGRAM, ["learn", ...args, "--html", path]);
  assert.equal(status, 0, String(stderr));
  return path;
}

/** Returns the run of each lesson up to its question, followed by the run of each answer. */
export function runsOfCourse(seed: number, files = LESSON_FILES): Run[] {
  const films = filmsOf(writeCourse(...files, "--seed", String(seed)));
  return films.map((film) => readFilmText(gunzipSync(film).toString()));
}

/** Like `runsOfCourse`, but without the other tabs, which `learn` would rehearse for each seed. */
export function runsOfWatch(seed: number): Run[] {
  const folder = scratchFile(`watch-${seed}`);
  mkdirSync(folder, { recursive: true });

  const files = LESSON_FILES.flatMap((file) => {
    const scenario = JSON.parse(readFileSync(file, "utf8"));
    if (!scenario.steps?.some((step: object) => "show" in step)) return [];
    const copy = join(folder, basename(file));
    writeFileSync(copy, JSON.stringify({ ...scenario, chapter: undefined }));
    return [copy];
  });
  return runsOfCourse(seed, files);
}

/** Returns the run of a scenario file, whatever its verdict. */
export function runOf(...args: string[]): Run {
  const film = scratchFile("film.json");
  spawnSync(PROGRAM, ["run", ...args, "--film", film]);
  return readFilmText(readFileSync(film, "utf8"));
}
