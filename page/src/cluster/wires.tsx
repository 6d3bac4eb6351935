/** Draws what is between the boxes: cut and slow links, and the records that travel. */

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Cut } from "./cuts.ts";
import type { Flight } from "./state.ts";

/** More wires than this would be a tangle. The boxes' outlines and the caption still show the cut. */
const MAX_WIRES = 8;

/** Where a wire leaves a box, in em. `side` is -1 at its left edge and 1 at its right edge. */
interface Port {
  readonly x: number;
  readonly y: number;
  readonly side: number;
}

type Point = readonly [number, number];
type Curve = readonly [Point, Point, Point, Point];

/** A box names the processes that it stands for in `data-port`, as a JSON array. */
export function portOf(...names: readonly string[]): string {
  return JSON.stringify(names);
}

export function Wires({ cuts, flights }: { cuts: readonly Cut[]; flights: readonly Flight[] }) {
  const ref = useRef<SVGSVGElement>(null);
  const [measured, setMeasured] = useState({ em: 1, ports: [] as [string, Port][] });
  useLayoutEffect(() => {
    // Waits for the rest of the page to render, so that the browser lays it out once.
    queueMicrotask(() => {
      const view = ref.current?.parentElement;
      const next = view ? measure(view) : measured;
      if (JSON.stringify(next) !== JSON.stringify(measured)) setMeasured(next);
    });
  });
  const ports = new Map(measured.ports);
  const curveOf = (from: string, to: string) => {
    const [a, b] = [ports.get(from), ports.get(to)];
    return a === undefined || b === undefined || (a.x === b.x && a.y === b.y) ? undefined : curveBetween(a, b);
  };
  const wires = new Map<string, { cut: Cut; curve: Curve }>();
  for (const cut of cuts) {
    const curves = cut.from
      .flatMap((from) => cut.to.map((to) => curveOf(from, to)))
      .filter((curve) => curve !== undefined);
    // A wire to another cluster, or to the card of a consumer, would cross the logs between.
    const isNear = ([start, , , end]: Curve) => Math.abs(start[0] - end[0]) < 4;
    const distinct = new Map(curves.filter(isNear).map((curve) => [pathOf(curve), curve]));
    if (distinct.size > MAX_WIRES) continue;
    for (const [path, curve] of distinct) if (!wires.has(path)) wires.set(path, { cut, curve });
  }
  return (
    <svg ref={ref} class="cv-wires" aria-hidden="true">
      <g transform={`scale(${measured.em})`}>
        {[...wires].map(([path, { cut }]) => (
          <path key={path} class={`cv-wire cv-wire-${cut.kind}`} d={path} />
        ))}
        {[...wires].map(([path, { cut, curve }]) => (
          <WireMarks key={`marks ${path}`} cut={cut} curve={curve} />
        ))}
        {flights.map(({ from, to, progress }, index) => {
          const curve = curveOf(from, to);
          return curve && <Travelling key={index} curve={curve} progress={progress} />;
        })}
      </g>
    </svg>
  );
}

function WireMarks({ cut, curve }: { cut: Cut; curve: Curve }) {
  // Wires that share an end are furthest apart near their other ends.
  const along = 0.5 + 0.1 * Math.sign(cut.to.length - cut.from.length);
  const [x, y] = pointAt(curve, along);
  return (
    <>
      {cut.kind === "cut" && (
        <g transform={`translate(${x} ${y})`}>
          <BreakMark />
        </g>
      )}
      {cut.oneWay && (
        <path
          class="cv-arrow"
          d="M0 0L-.6 -.35V.35Z"
          transform={`translate(${curve[3].join(" ")}) rotate(${curve[3][0] > curve[2][0] ? 0 : 180})`}
        />
      )}
    </>
  );
}

/** The cross on a cut wire, at the origin. */
export function BreakMark() {
  return (
    <>
      <circle class="cv-gap" r={0.45} />
      <path class="cv-break" d="M-.27 -.27L.27 .27M-.27 .27L.27 -.27" />
    </>
  );
}

function Travelling({ curve, progress }: { curve: Curve; progress: number }) {
  const [x, y] = pointAt(curve, progress);
  return (
    <>
      <path class="cv-route" d={pathOf(curve)} />
      <rect class="cv-flight" x={x - 0.4} y={y - 0.4} width={0.8} height={0.8} rx={0.15} />
    </>
  );
}

function measure(view: HTMLElement): { em: number; ports: [string, Port][] } {
  const em = Number.parseFloat(getComputedStyle(view).fontSize);
  const origin = view.getBoundingClientRect();
  const round = (pixels: number) => Math.round((pixels / em) * 20) / 20;
  const ports = [...view.querySelectorAll<HTMLElement>("[data-port]")].flatMap((box) => {
    const { left, right, top, height } = box.getBoundingClientRect();
    const side = box.closest(".cv-beside .cv-senders") === null ? -1 : 1;
    const port = { x: round((side < 0 ? left : right) - origin.left), y: round(top + height / 2 - origin.top), side };
    return (JSON.parse(box.dataset.port ?? "[]") as string[]).map((name): [string, Port] => [name, port]);
  });
  return { em, ports };
}

function curveBetween(a: Port, b: Port): Curve {
  const reach = a.side === b.side ? Math.min(2.1, 1.25 * a.x, 0.7 + 0.26 * Math.abs(a.y - b.y)) : 1.6;
  return [
    [a.x, a.y],
    [a.x + a.side * reach, a.y],
    [b.x + b.side * reach, b.y],
    [b.x, b.y],
  ];
}

function pathOf([start, ...rest]: Curve): string {
  return `M${start.join(" ")}C${rest.flat().join(" ")}`;
}

function pointAt(curve: Curve, t: number): Point {
  const weights = [(1 - t) ** 3, 3 * (1 - t) ** 2 * t, 3 * (1 - t) * t ** 2, t ** 3];
  const along = (axis: 0 | 1) => curve.reduce((sum, point, index) => sum + point[axis] * weights[index], 0);
  return [along(0), along(1)];
}
