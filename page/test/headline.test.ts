/** Tests that the page shows the sentences of a film. `sim/tests/claims` tests that they are true. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { readFilmText } from "../src/film/read.ts";
import type { StorySubject } from "../src/film/story.ts";
import { headlineOf, outcomeOf } from "../src/run/headline.ts";
import { countAt } from "../src/run/messages.ts";
import { noteAt } from "../src/run/notes.ts";
import type { Run } from "../src/run/run.ts";
import { spanAt } from "../src/run/spans.ts";
import {
  bestSubject,
  initialTime,
  isAbnormal,
  keyMoments,
  lagOf,
  ownerSpans,
  storyOf,
  subjectKey,
} from "../src/run/subject.ts";

const read = (path: string) => readFilmText(gunzipSync(readFileSync(path)).toString());
const ISR = { kind: "isr", partition: 0 } as const;
const GROUP = { kind: "group", group: "billing" } as const;

test("a killed leader is told from its death to its return", () => {
  const run = read("test/films/kill-broker-1.film.json.gz");
  const opening = initialTime(run, ISR);
  assert.deepEqual(headlineOf(run, ISR, 15e6), {
    summary: "In sync: 1, 2 and 3.",
    warning: "But 1 is dead.",
    detail: "broker-1 has been dead for 5.0 s, and is not fenced yet.",
  });
  assert.equal(headlineOf(run, ISR, opening).warning, "1 is out.");
  assert.ok(keyMoments(run, ISR).includes(opening));
  assert.deepEqual(
    [5e6, 15e6, run.end].map((at) => isAbnormal(run, ISR, at)),
    [false, true, false],
  );
});

test("a lab opens when the election has settled, and the arrow keys stop there only once", () => {
  const run = read("test/films/kill-broker-1.film.json.gz");
  const election = storyOf(run, ISR)?.opening ?? 0;
  const opening = initialTime(run, ISR);

  assert.ok(opening > election);
  assert.match(noteAt(run, opening)?.fact.text ?? "", /^The next replica in the ISR leads now/);
  assert.ok(!keyMoments(run, ISR).includes(election));
});

test("a lab opens before its next action, rebalance, stop or statement", () => {
  const run = read("test/films/kill-broker-1.film.json.gz");
  const { film } = run;
  const story = storyOf(run, ISR);
  assert.ok(film.story !== undefined && story !== undefined);
  const soon = story.opening + 400;
  const withSubject = (subject: StorySubject) =>
    ({ ...run, film: { ...film, story: { ...film.story, subjects: [subject] } } }) as Run;
  const stable = { state: "Stable", generation: 1, owners: new Map() };
  const earlier = story.headlines.filter(({ from }) => from <= story.opening);

  const runs = [
    { ...run, steps: [{ verb: "kill", from: soon, to: soon, held: true, targets: [] }] },
    {
      ...run,
      groups: [{ name: "late", history: [{ from: soon, to: run.end, value: stable }], partitions: [], members: [] }],
    },
    withSubject({ ...story, stops: [0, story.opening, soon, run.end] }),
    withSubject({ ...story, headlines: [...earlier, { ...earlier[0], from: soon }] }),
  ];
  for (const changed of runs) assert.equal(initialTime(changed, ISR), story.opening + 200);
});

test("a failed run opens at the instant of its failure", () => {
  const run = { ...read("test/films/kill-broker-1.film.json.gz"), verdict: "safety" };
  assert.equal(initialTime(run, ISR), storyOf(run, ISR)?.opening);
  assert.deepEqual(keyMoments(run, ISR), storyOf(run, ISR)?.stops);
});

test("a group is told with its rebalance and the messages that it repeats", () => {
  const run = read("test/films/consumer-group-of-two.film.json.gz");
  assert.equal(subjectKey(run, bestSubject(run) ?? ISR), "group:billing");
  assert.equal(headlineOf(run, GROUP, initialTime(run, GROUP)).warning, "58 messages were processed again.");
  assert.match(headlineOf(run, GROUP, 22e6).detail, /^billing.1 is out: session expired. The group rebalances/);
  assert.ok(spanAt(ownerSpans(run, "billing", 0), 22e6).value.rebalancing);
  assert.ok(countAt(lagOf(run, "billing"), 22e6) > 100);
  assert.deepEqual(
    [17e6, 22e6].map((at) => noteAt(run, at)?.isPast),
    [false, true],
  );
  assert.deepEqual(outcomeOf(run), ["58 messages were processed again."]);
});

test("a film without a story opens, and asserts nothing", () => {
  const run = read("../sim/tests/claims/old-consumer-group-of-two.film.json.gz");
  assert.deepEqual(bestSubject(run), ISR);
  const { summary, warning, detail } = headlineOf(run, ISR, 5e6);
  assert.equal(summary + warning, "");
  assert.match(detail, /highwater page FILM/);
});
