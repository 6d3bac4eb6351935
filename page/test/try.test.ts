/** Clicks at random in Try, and holds each picture against the session's film. CLICK_SEQUENCES sets their number. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { after, test } from "node:test";
import { hasLetters } from "../src/cluster/picture.ts";
import { readFilmText } from "../src/film/read.ts";
import { chapterOf } from "../src/learn/chapter.ts";
import { scriptOf } from "../src/learn/script.ts";
import { stopsOf } from "../src/learn/stops.ts";
import { type Input, SessionConnection, type Start } from "../src/play/connection.ts";
import { startAt } from "../src/play/starts.ts";
import type { Run } from "../src/run/run.ts";
import { PROGRAM, skipWithout } from "./browser.ts";
import { describe, draw } from "./lesson-drawing.ts";
import { runsOfCourse } from "./lesson-runs.ts";
import { Truth } from "./lesson-truth.ts";
import { clicksOf, picker } from "./random-clicks.ts";
import { serve } from "./simulator.ts";

const skip = skipWithout("highwater", existsSync(PROGRAM));
const SEQUENCES = Number(process.env.CLICK_SEQUENCES ?? 200);
const FIRST = Number(process.env.FIRST_SEQUENCE ?? 0);
const CLICKS = 10;

const course = skip ? [] : runsOfCourse(7).filter((run) => chapterOf(run.lab).try !== null && hasLetters(run));
const server = skip ? null : await serve();
after(() => server?.stop());

async function play(body: object): Promise<string> {
  const { origin, hash } = new URL(server?.url ?? "");
  const headers = { Authorization: `Bearer ${hash.replace("#token=", "")}` };
  return (await fetch(`${origin}/v1/play`, { method: "POST", headers, body: JSON.stringify(body) })).text();
}

function connect(start: Start): (inputs: readonly Input[]) => Promise<Run> {
  const connection = new SessionConnection({ play }, start);
  return async (inputs) => readFilmText((await connection.apply(inputs)).film);
}

test("Try begins with the picture of its stop, and draws what the film has after every click", { skip }, async () => {
  for (let sequence = FIRST; sequence < FIRST + SEQUENCES; sequence++) {
    const pick = picker(sequence);
    const origin = pick(course);
    const { at } = pick(stopsOf(origin));
    const start = startAt(origin, at);
    const apply = connect(start);

    let session = await apply([]);
    const story = [`sequence ${sequence}: ${origin.lab.name} ${origin.lab.variant} at ${at}`];
    const isLoss = /✕(?! dead)| \| deleted .*/g;
    const withoutLosses = (lines: string[]) => lines.map((line) => line.replace(isLoss, "").replace(/[()]/g, ""));
    // A film knows from its end that a message with acks=0 is lost, and a session does not know yet.
    assert.deepEqual(
      withoutLosses(describe(draw(session, session.end))),
      withoutLosses(describe(draw(origin, at))),
      story[0],
    );

    for (let click = 0; click < CLICKS; click++) {
      const inputs = [pick(pick(clicksOf(session, start)))];
      const before = session.end;
      story.push(JSON.stringify(inputs));
      session = await apply(inputs);
      if (!hasLetters(session)) break;

      assert.deepEqual(
        describe(draw(session, session.end)),
        new Truth(session.film).factsAt(session.end),
        story.join("\n"),
      );
      assert.ok(scriptOf(session, before, session.end).every(({ ms }) => ms > 0));
    }
  }
});
