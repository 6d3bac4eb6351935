/** The vertical line at the current time. It leaves a gap for each label in its way. */

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { covered, time } from "../view/state.ts";
import type { Layout } from "./layout.ts";

export function Playhead({ layout, top, bend }: { layout: Layout; top: number; bend: number }) {
  const path = useRef<SVGPathElement>(null);
  const [labels, setLabels] = useState<readonly DOMRect[]>([]);
  // Labels move only with the layout, so a seek measures nothing.
  useLayoutEffect(() => setLabels(measureLabels(path.current?.ownerSVGElement ?? null)), [layout, covered.value]);
  const x = layout.x(time.value);
  let from = top - layout.em * 0.2;
  let d = "";
  for (const label of labels.filter(({ left, right }) => left - 2 < x && x < right + 2)) {
    if (from < label.top) d += `M${x} ${from}V${label.top}`;
    from = Math.max(from, label.bottom);
  }
  if (from < bend) d += `M${x} ${from}V${bend}`;
  return <path ref={path} class="playhead" d={d} stroke-width={layout.em * 0.14} />;
}

/** Returns the boxes of the labels in the picture's coordinates, from top to bottom. */
function measureLabels(svg: SVGSVGElement | null): DOMRect[] {
  if (svg === null) return [];
  const origin = svg.getBoundingClientRect();
  return Array.from(svg.querySelectorAll("[data-labels] text"), (text) => text.getBoundingClientRect())
    .map(({ x, y, width, height }) => new DOMRect(x - origin.x, y - origin.y, width, height))
    .sort((a, b) => a.top - b.top);
}
