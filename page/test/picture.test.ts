import assert from "node:assert/strict";
import { test } from "node:test";
import { elasticAxis } from "../src/picture/axis.ts";
import { curvePath, findPeaks } from "../src/picture/peaks.ts";
import { distanceToSegment, type Point, polyline, simplified, TOLERANCE } from "../src/picture/polyline.ts";
import { ribbonShape } from "../src/picture/ribbon-shape.ts";
import { curveOf } from "../src/run/messages.ts";

/** Seeded pseudo-random numbers from 0 to 1. */
function seededRandom(seed: number): () => number {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return state / 2 ** 32;
  };
}

test("the elastic axis is monotonic and invertible", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const next = seededRandom(seed);
    const to = 1 + next() * 1e8;
    const breakpoints = Array.from({ length: next() * 40 }, () => (next() * 1.2 - 0.1) * to);
    const axis = elasticAxis({ from: 0, to, breakpoints, max: 8, short: 1e5, weight: () => 0.5 + next() });
    assert.ok(axis.knots.length <= 10, `seed ${seed}`);
    let before = -1;
    for (let step = 0; step <= 50; step++) {
      const value = (to * step) / 50;
      const position = axis.position(value);
      assert.ok(position >= 0 && position <= 1 && position > before, `seed ${seed}, step ${step}`);
      assert.ok(Math.abs(axis.value(position) - value) < to / 1e6, `seed ${seed}, step ${step}`);
      before = position;
    }
  }
});

test("a short interval gets a visible share of the axis", () => {
  const axis = elasticAxis({
    from: 0,
    to: 20.4e6,
    breakpoints: [10e6, 19.3e6, 19.9e6],
    max: 8,
    short: 1e5,
    weight: () => 1,
  });
  assert.ok(axis.position(19.9e6) - axis.position(19.3e6) > 0.1);
});

test("a replica that leaves cuts a notch into the ribbon", () => {
  const columns = [
    { x0: 0, x1: 10, inside: [true, true] },
    { x0: 10, x1: 20, inside: [false, true] },
    { x0: 20, x1: 30, inside: [true, true] },
  ];
  const { area, edge } = ribbonShape(columns, 0, 5);
  assert.equal(area, "M0 0H10V10H0ZM10 5H20V10H10ZM20 0H30V10H20Z");
  assert.equal(edge, "M0 0H10M20 0H30M10 5H20M0 10H30M10 0V5M20 0V5");
});

test("an empty ISR draws no ribbon", () => {
  assert.deepEqual(ribbonShape([{ x0: 0, x1: 9, inside: [false] }], 0, 5), { area: "", edge: "" });
  assert.deepEqual(ribbonShape([], 0, 5), { area: "", edge: "" });
});

test("a short peak is detected and drawn", () => {
  const sent = Array.from({ length: 900 }, (_, i) => 10e6 + i * 1e4);
  const curve = curveOf(
    sent,
    sent.map((_, i) => 19.3e6 + i * 9),
  );
  const [peak, ...others] = findPeaks(curve);
  assert.equal(others.length, 0);
  assert.equal(peak.count, 900);
  assert.ok(peak.over !== null && peak.over - peak.top < 4e5);
  const path = curvePath(
    curve,
    0,
    200,
    (at) => Math.round(at / 1e5),
    (count) => 1000 - count,
  );
  // The plateau lasts until the responses arrive, and is at least one pixel wide.
  assert.match(path, /L190 100L192 100L/);
});

test("a simplified line passes every sample, and a straight one needs only its ends", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = seededRandom(seed);
    let level = 0;
    const samples = Array.from({ length: 300 }, (_, x): Point => {
      level += random() * 0.3;
      return [x, random() < 0.02 ? level + 30 * random() : level];
    });
    const kept = simplified(samples);
    assert.ok(kept.length < samples.length / 2);
    for (const sample of samples) {
      const distances = kept.slice(1).map((to, index) => distanceToSegment(sample, kept[index], to));
      assert.ok(Math.min(...distances) <= TOLERANCE, `seed ${seed}, x ${sample[0]}`);
    }
  }
  assert.equal(polyline(Array.from({ length: 100 }, (_, x): Point => [x, x / 3])), "0 0L99 33");
  assert.equal(distanceToSegment([7, 4], [0, 0], [4, 0]), 5);
});
