/**
 * Holds the pictures of the course against its films, and its words against its pictures.
 *
 * The folder `course` has the words and the picture of each stop, for a reader to compare. Every seed must draw exactly
 * these pictures. UPDATE_COURSE=1 writes the files again, CHAPTER selects chapters by a part of their name, LESSON_SEEDS
 * sets the number of seeds, and with KAFKA=4.3.1 Apache Kafka must draw the pictures too.
 */

import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { hasLetters } from "../src/cluster/picture.ts";
import { GAUGES, seriesOf } from "../src/learn/metrics.ts";
import { movesOf } from "../src/learn/moves.ts";
import { type Beat, changeTimes, durationOf, instantOf, scriptOf } from "../src/learn/script.ts";
import { commandsAt, isLesson, questionOf, type Stop, stopsOf, tellsOfLoss } from "../src/learn/stops.ts";
import { blocksOf } from "../src/learn/tool-output.tsx";
import { type Frame, framesBetween } from "../src/run/frames.ts";
import type { Run } from "../src/run/run.ts";
import { PROGRAM, scenarioFile, skipWithout } from "./browser.ts";
import { describe, describeMechanism, draw, MECHANISM, select, textOf } from "./lesson-drawing.ts";
import { LESSON_FILES, runOf, runsOfWatch } from "./lesson-runs.ts";
import { Truth } from "./lesson-truth.ts";
import { mechanismAt } from "./mechanism-truth.ts";

const skip = skipWithout("highwater", existsSync(PROGRAM));
const needsAll = skip || (process.env.CHAPTER !== undefined && "CHAPTER is set");
const COURSE_SEED = 7;
const SEEDS = Array.from({ length: Number(process.env.LESSON_SEEDS ?? 3) }, (_, index) => index + 1);

const course = skip ? [] : runsOfWatch(COURSE_SEED);
const courses = new Map([[COURSE_SEED, course]]);

function runsOfChapter(chapter: string, seed: number): Run[] {
  const runs = courses.get(seed) ?? runsOfWatch(seed);
  courses.set(seed, runs);
  return runs.filter(({ lab }) => lab.name === chapter);
}

/** Returns the stops that a student sees in a run. Those of an answer begin after the question. */
function ownStops(run: Run): readonly Stop[] {
  return stopsOf(run).slice(run.lab.variant === null ? 0 : (questionOf(run)?.stop ?? -1) + 1);
}

function transcript(run: Run): string {
  const answer = questionOf(run)?.answers.find(({ variant }) => variant === run.lab.variant)?.text;
  const stops = ownStops(run).flatMap((stop) => {
    const { at, headline, note, metric } = stop;
    const picture =
      metric === null ? [...describeStop(run, at), ...describeParts(run, stop)] : describeMetric(run, metric, at);
    return [headline, note, ...picture.map((line) => `    ${line}`), ""];
  });
  return [`# ${run.lab.name}${answer === undefined ? "" : `: ${answer}`}`, "", ...stops].join("\n");
}

/** A new group fetches from both partitions at once. Which answer comes first depends on the seed, and no word says. */
function describeStop(run: Run, at: number): string[] {
  const sorted = (letters: string) => letters.split(" ").sort().join(" ");
  return describe(draw(run, at)).map((line) => line.replace(/(?<=^audit:.* has read ).*/, sorted));
}

/** The seed decides which controller is active and how far a timer has run, and no word says. */
function describeParts(run: Run, { at, hidden, drawn }: Stop): string[] {
  const lines = describeMechanism(draw(run, at, [...hidden, "timers"], drawn));
  return lines.map((line) => line.replace(/(?<=^controllers: (★ )?)\d+\b(?! of)( rack \S+)?/, "one")).sort();
}

/** Leaves out values that last too short to be seen, since they depend on the seed. */
function describeMetric(run: Run, metric: string, until: number): string[] {
  const VISIBLE = 500_000;
  // A broker reports nothing for about half a second while it starts.
  const VISIBLE_GAP = 1_000_000;
  return seriesOf(run, metric, until).map(({ label, points }) => {
    const lasting = points.filter(
      ({ at, value }, index) => (points[index + 1]?.at ?? Infinity) - at >= (value === null ? VISIBLE_GAP : VISIBLE),
    );
    const values = lasting.map(({ value }) => value ?? "none").filter((value, index, all) => value !== all[index - 1]);
    return `${metric} ${label}: ${values.join(", ")}`.replace(" :", ":");
  });
}

for (const chapter of new Set(course.map(({ lab }) => lab.name))) {
  test(`${chapter}: every seed draws what the words were written for`, { skip }, () => {
    const path = `test/course/${chapter}.txt`;
    const wordsOf = (seed: number) => runsOfChapter(chapter, seed).map(transcript).join("\n");
    if (process.env.UPDATE_COURSE) writeFileSync(path, wordsOf(COURSE_SEED));
    const expected = readFileSync(path, "utf8").split("\n");

    for (const seed of SEEDS) {
      const lines = wordsOf(seed).split("\n");
      for (const [index, line] of lines.entries())
        assert.equal(line, expected[index], `${path}:${index + 1}, seed ${seed}: ${line}`);
      assert.equal(lines.length, expected.length);
    }
  });

  test(`${chapter}: every seed draws what its film has`, { skip }, () => {
    for (const run of SEEDS.flatMap((seed) => runsOfChapter(chapter, seed))) {
      const name = `${chapter} ${run.lab.variant} with seed ${run.lab.seed}`;
      assert.deepEqual([run.verdict, hasLetters(run)], ["pass", true], name);

      const truth = new Truth(run.film);
      const stops = stopsOf(run);
      // What comes before the question is compared in the run without an answer.
      const first = run.lab.variant === null ? 0 : stops[questionOf(run)?.stop ?? 0].at;
      const lastStop = stops[stops.length - 1].at;
      for (const { at } of [...stops, ...changeTimes(run, first, lastStop)]) {
        assert.deepEqual([name, at, ...describe(draw(run, at))], [name, at, ...truth.factsAt(at)]);
        const detailed = describeMechanism(draw(run, at, [], MECHANISM));
        assert.deepEqual([name, at, ...detailed], [name, at, ...mechanismAt(truth, at)]);
      }
    }
  });
}

test("each part of the drawing is in some chapter, and the comparison notices if it is missing", {
  skip: needsAll,
}, () => {
  const stops = course.flatMap((run) => ownStops(run).map((stop) => ({ run, ...stop })));
  for (const part of MECHANISM) {
    const stop = stops.find(({ run, at, hidden, drawn }) =>
      describeMechanism(draw(run, at, hidden, drawn)).some((line) => line.startsWith(`${part}:`)),
    );
    assert.ok(stop, part);
    const { run, at } = stop;
    assert.notDeepEqual(
      describeMechanism(draw(run, at, [part], MECHANISM)),
      mechanismAt(new Truth(run.film), at),
      part,
    );
  }
});

test("Apache Kafka puts the same messages in the same places", {
  skip: !process.env.KAFKA && "KAFKA is not set",
}, () => {
  // Its high watermark is seen from outside, as a lower bound, so outlines are not compared.
  const places = (run: Run) =>
    stopsOf(run).map(({ at, headline }) => [
      headline,
      ...describeStop(run, at).map((line) => line.replace(/[()]| \| high watermark \d+/g, "")),
    ]);

  for (const run of course.filter((run) => run.lab.variant !== null || questionOf(run) === null)) {
    const file = LESSON_FILES.find((path) => path.endsWith(`/${run.lab.name}.json`)) ?? "";
    const variant = run.lab.variant === null ? [] : ["--variant", run.lab.variant];
    const onKafka = runOf(file, ...variant, "--seed", "7", "--kafka", process.env.KAFKA ?? "");
    assert.deepEqual([onKafka.verdict, places(onKafka)], ["pass", places(run)], `${file} ${variant.join(" ")}`);
  }
});

test("a lesson has one question, whose answers continue its picture and have an operator's view", { skip }, () => {
  for (const lesson of course.filter(({ lab }) => lab.variant === null)) {
    const { stop = -1, answers = [] } = questionOf(lesson) ?? {};
    const branches = course.filter(({ lab }) => lab.name === lesson.lab.name && lab.variant !== null);
    assert.ok(answers.length >= 2 && branches.length === answers.length, lesson.lab.name);

    const letters = (run: Run) =>
      describe(draw(run, stopsOf(run)[stop].at)).map((line) => line.replace("takes as delivered", "acknowledged"));
    for (const branch of branches) {
      assert.deepEqual(letters(branch), letters(lesson), `${branch.lab.name} ${branch.lab.variant}`);
      const views = stopsOf(branch).filter(({ metric }) => metric !== null);
      assert.ok(
        views.some(({ at }) => commandsAt(branch, at).length > 0),
        branch.lab.name,
      );
    }
  }
});

test("a stop has at most two sentences", { skip }, () => {
  for (const { note } of course.flatMap(ownStops)) assert.ok(note.split(/[.?!](?: |$)/).length <= 3, note);
});

test("the picture has no term before the words", { skip: needsAll }, () => {
  const stops = course.flatMap((run) => ownStops(run).map((stop) => ({ run, stop })));
  const terms = ["producer", "consumer", "broker", "leader", "follower", "acknowledge", "replica", "in sync"];
  terms.push("high watermark", "controller", "heartbeat", "acks", "partition", "group", "offset", "lag", "process");
  for (const term of terms) {
    const has = (text: string) => new RegExp(`\\b${term}`, "i").test(text);
    const said = stops.findIndex(({ stop }) => has(`${stop.headline} ${stop.note}`));
    const drawn = stops.findIndex(({ run, stop }) => has(textOf(draw(run, stop.at, stop.hidden, stop.drawn), " ")));
    assert.ok(said >= 0 && said <= drawn, `${term} is said at stop ${said}, and drawn at ${drawn}`);
  }
});

test("every metric of the scenario format can be drawn", () => {
  const schema = readFileSync("../scenarios/scenario.schema.json", "utf8");
  const step = Object.values<{ properties?: { metric?: { enum: string[] } } }>(JSON.parse(schema).definitions);
  assert.deepEqual(step.find(({ properties }) => properties?.metric)?.properties?.metric?.enum, Object.keys(GAUGES));
});

/** Returns the beats that lead to each stop. */
function scriptsOf(run: Run): Beat[][] {
  return stopsOf(run).map(({ at }, index, stops) => scriptOf(run, stops[index - 1]?.at ?? 0, at));
}

test("the first chapter has one hop for each stop, with every seed", { skip: needsAll }, () => {
  for (const seed of SEEDS) {
    const hops = scriptsOf(runsOfChapter("lesson-01-log", seed)[0]).slice(1, 6);
    const kinds = hops.map((beats) => beats.flatMap(({ moves }) => moves.map(({ kind }) => kind)).join(" "));
    assert.deepEqual(kinds, ["send", "fetch fetch copy copy", "confirm confirm", "ack", "fetch read"], `seed ${seed}`);

    const [send] = hops[0].flatMap(({ moves }) => moves);
    assert.deepEqual([send.from, send.to, send.letter?.name], ["shop", "orders-0 broker-1 0", "A"]);
  }
});

/** Until then, a fetch may have been waiting since before the film began. */
const FETCH_WAIT = 500_000;

test("every copy, truncation and read flies as the response to a fetch, which the film has too", { skip }, () => {
  for (const run of course) {
    const frames = framesBetween(run, 0, run.end, Infinity);
    for (const beats of scriptsOf(run)) {
      const asking = new Set<string>();
      for (const { moves } of beats) {
        const responses = moves.filter(({ kind }) => ["copy", "truncate", "read"].includes(kind));
        for (const { fetcher, partition, from, at } of responses) {
          const where = `${run.lab.name} ${run.lab.variant}: ${from} to ${fetcher} at ${at}`;
          const isServed = (frame: Frame) =>
            frame.from === from.split(" ")[1] && frame.to === fetcher && frame.sent <= at;
          assert.ok(asking.has(`${fetcher} ${partition}`), where);
          assert.ok(at < FETCH_WAIT || frames.some((frame) => frame.name === "Fetch answer" && isServed(frame)), where);
        }

        for (const { fetcher, partition } of responses) asking.delete(`${fetcher} ${partition}`);
        for (const { kind, fetcher, partition } of moves)
          if (kind === "fetch" || kind === "confirm") asking.add(`${fetcher} ${partition}`);
      }
    }
  }
});

test("the course shows votes and a truncation in flight", { skip: needsAll }, () => {
  const kinds = course.flatMap((run) =>
    scriptsOf(run)
      .flat()
      .flatMap(({ moves }) => moves.map(({ kind }) => kind)),
  );
  assert.ok(kinds.includes("truncate"));
  assert.equal(kinds[kinds.indexOf("vote") - 1], "candidacy");
});

test("a headline is red where a loss first appears, whatever its words", { skip: needsAll }, () => {
  const run = course.find(({ lab }) => lab.name === "lesson-06-unclean-election" && lab.variant === "elect") as Run;
  const firstLoss = stopsOf(run).findIndex(({ at }) => /\w✕/.test(new Truth(run.film).factsAt(at).join()));
  assert.deepEqual(
    [...stopsOf(run).keys()].filter((index) => tellsOfLoss(run, index)),
    [firstLoss],
  );
});

test("a tool's table keeps its columns, and only what the step expects is highlighted", () => {
  const shown = (lines: string[], pattern: string) =>
    blocksOf(lines, [pattern]).map((block) =>
      block.map((row) => row.map(({ text, isNamed }) => (isNamed ? `*${text}` : text)).join("|")),
    );
  const table = ["No active members.", "", "GROUP    TOPIC   LAG", "billing  orders  2"];

  assert.deepEqual(shown(table, "/orders +(2)/"), [["No active members."], ["GROUP|TOPIC|LAG", "billing|orders|*2"]]);
  assert.deepEqual(shown(["\tLeader: 1\tIsr: 1,2"], "Isr: 1"), [["Leader: 1|*Isr: 1,2"]]);
  assert.deepEqual(shown(["Leader: 1"], "/(?P<rust>1)/"), [["Leader: 1"]]);
});

test("a script keeps the order of its run, drops no message, and ends soon", { skip }, () => {
  for (const run of course.filter(hasLetters)) {
    for (const [index, { at }] of stopsOf(run).entries()) {
      const from = stopsOf(run)[index - 1]?.at ?? 0;
      const beats = scriptOf(run, from, at);
      const isMessage = ({ kind }: { kind: string }) => !["heartbeat", "fetch", "candidacy"].includes(kind);
      const wanted = movesOf(run).filter((move) => isMessage(move) && from < move.at && move.at <= at);

      assert.deepEqual(beats.flatMap(({ moves }) => moves).filter(isMessage), wanted);
      assert.ok(beats.every((beat, next) => beat.from <= beat.to && beat.to <= (beats[next + 1]?.from ?? at)));
      assert.ok(durationOf(beats) < 10_001 && instantOf(beats, 10_001) === null);
    }
  }
});

test("the wait for a session is a countdown, with the heartbeats of the living", { skip: needsAll }, () => {
  const run = course.find(({ lab }) => lab.name === "lesson-02-follower-dies") as Run;
  const [, died, fenced] = stopsOf(run);
  const [wait] = scriptOf(run, died.at, fenced.at);

  assert.ok(wait.isWait && (instantOf([wait], 0)?.countdown ?? 0) > 4e6);
  assert.deepEqual([...new Set(wait.moves.map(({ from }) => from))].sort(), ["link broker-1", "link broker-2"]);
});

test("a stop has its own time, also if the report rounds half a millisecond up", { skip: needsAll }, () => {
  const steps = [{ wait: "500us" }, { wait: "1s" }, { show: "Look" }];
  const run = runOf(scenarioFile({ cluster: { brokers: 1 }, topics: [{ name: "t" }], steps }), "--seed", "1");
  assert.equal(stopsOf(run)[0].at, 1_000_500);
});

test("the words of a lesson are not shown for an experiment that leaves out a step", { skip: needsAll }, () => {
  assert.ok(!isLesson(runOf("lesson-06-unclean-election", "--variant", "elect", "--seed", "7", "--without", "4")));
});

test("an answer continues after its own question, and a run that fails before the question has none", {
  skip: needsAll,
}, () => {
  const lesson = (acked: number) =>
    scenarioFile({
      cluster: { brokers: 1 },
      topics: [{ name: "t" }],
      clients: { shop: { producer: { topic: "t", count: 0 } } },
      steps: [{ show: "First", not_in: ["yes"] }, { expect: { client: "shop", acked } }, { show: "Well?" }],
      // biome-ignore lint/suspicious/noThenProperty: it is a key of the scenario format.
      variants: { yes: { answer: "Yes", then: [{ show: "Last" }] } },
    });

  assert.equal(questionOf(runOf(lesson(0)))?.stop, 1);
  assert.equal(questionOf(runOf(lesson(0), "--variant", "yes"))?.stop, 0);
  assert.equal(questionOf(runOf(lesson(1))), null);
});

test("topics, numbered names and namesakes can be told apart", { skip: needsAll }, () => {
  const nodes = ["broker-2", "controller-101"];
  const scenario = scenarioFile({
    cluster: { brokers: 2, controllers: 1 },
    topics: ["a", "b"].map((name) => ({ name, assignment: [[1, 2]] })),
    clients: { shop: { producer: { topic: "a", count: 0, config: { acks: "0" } } } },
    steps: [
      ...[{ send: ["order-1001", "order-1002"] }, { wait: "1s" }, { cut: { between: [["broker-1"], nodes] } }],
      ...[{ send: "order-1002" }, { wait: "15s" }, { show: "Look" }],
    ],
  });
  const run = runOf(scenario, "--seed", "1");
  const scene = draw(run, stopsOf(run)[0].at);

  assert.deepEqual(
    select(scene, "cv-partition").map((title) => textOf(title)),
    ["a-0", "b-0"],
  );
  assert.equal(describe(scene)[0], "shop: | takes as delivered order-1001 order-1002 order-1002✕");
});

test("a run has letters up to each limit, and beyond it bars in the same frames", { skip: needsAll }, () => {
  const drawn = (brokers: number, partitions: number, count: number) => {
    const clients = { shop: { producer: { topic: "t", count } } };
    const scenario = { cluster: { brokers }, topics: [{ name: "t", partitions }], clients, steps: [{ wait: "4s" }] };
    const run = runOf(scenarioFile(scenario), "--seed", "1");
    const scene = draw(run, run.end);
    return ["cv-isr", "cv-slots", "cv-bar"].map((part) => select(scene, part).length);
  };

  assert.deepEqual(drawn(8, 12, 26), [12, 12, 0]);
  assert.deepEqual(drawn(9, 1, 1), [1, 0, 1]);
  assert.deepEqual(drawn(1, 13, 1), [13, 0, 13]);
  assert.deepEqual(drawn(1, 1, 27), [1, 0, 1]);
});
