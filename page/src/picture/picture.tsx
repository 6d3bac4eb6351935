/** The picture of a run: a stack of panels and a time scale, crossed by one playhead. */

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Panel } from "../panels/panel.tsx";
import { panelsOf } from "../panels/panels.ts";
import type { Run } from "../run/run.ts";
import { breakpointsOf, isAbnormal, type Subject } from "../run/subject.ts";
import { covered, divergence, followedMessage, goTo, moments, playing, projector, time } from "../view/state.ts";
import { elasticAxis } from "./axis.ts";
import { Follow } from "./follow.tsx";
import { createLayout, type Layout } from "./layout.ts";
import { Durations, linearX, ScaleConnectors } from "./scale.tsx";

interface PictureProps {
  readonly run: Run;
  readonly subject: Subject;
  /** A run to compare with; both then share one axis. */
  readonly compared?: Run | null;
  /** Renders the controls beneath the picture. If absent, the linear time scale is omitted too. */
  children?(layout: Layout): ComponentChildren;
}

export function Picture({ run, subject, compared = null, children }: PictureProps) {
  const box = useRef<HTMLDivElement>(null);
  const { width, em } = useSize(box, projector.value);
  const layout = useMemo(
    () => createLayout(width, em, axisFor(compared === null ? [run] : [run, compared], subject, width / em), compared),
    [run, compared, subject, width, em],
  );
  return (
    <div class="picture" ref={box}>
      {width > 0 && <Drawing run={run} subject={subject} layout={layout} showTimeScale={children !== undefined} />}
      {width > 0 && children?.(layout)}
    </div>
  );
}

/** Builds the time axis shared by the given runs. */
export function axisFor(runs: readonly Run[], subject: Subject, space: number) {
  return elasticAxis({
    from: 0,
    to: Math.max(...runs.map(({ end }) => end)),
    breakpoints: runs.flatMap((run) => breakpointsOf(run, subject)),
    max: Math.max(3, Math.floor(space / 6)),
    short: 100_000,
    weight: ({ from, to }) => (runs.some((run) => isAbnormal(run, subject, (from + to) / 2)) ? 1.3 : 0.6),
  });
}

/** Tracks the width and font size of the picture's container. */
function useSize(box: { current: HTMLDivElement | null }, mode: boolean): { width: number; em: number } {
  const [size, setSize] = useState({ width: 0, em: 16 });
  useLayoutEffect(() => {
    const element = box.current;
    if (element === null) return undefined;
    const measure = () =>
      setSize({ width: element.clientWidth, em: Number.parseFloat(getComputedStyle(element).fontSize) });
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    measure();
    return () => observer.disconnect();
  }, [mode]);
  return size;
}

interface DrawingProps {
  readonly run: Run;
  readonly subject: Subject;
  readonly layout: Layout;
  readonly showTimeScale: boolean;
}

function Drawing({ run, subject, layout, showTimeScale }: DrawingProps) {
  const { em } = layout;
  const panels = useMemo(() => stackPanels(panelsOf(run, subject, layout)), [run, subject, layout]);
  const scale = { top: panels.bottom + em * (showTimeScale ? 2.1 : 0.5), height: showTimeScale ? em * 2.2 : 0 };
  const height = scale.top + scale.height;
  const staticContent = useMemo(
    () => (
      <g>
        {panels.all.map(({ panel, top }) => (
          <g key={panel.key} transform={`translate(0 ${top})`}>
            {panel.drawing}
          </g>
        ))}
        {showTimeScale && <Durations layout={layout} y={panels.bottom + em * 1.5} />}
        {showTimeScale && <ScaleConnectors layout={layout} {...scale} />}
      </g>
    ),
    [panels, layout],
  );
  const firstTimePanel = panels.all.find(({ panel }) => !panel.offsetAxis);
  return (
    <svg width={layout.width} height={height} aria-hidden="true" {...scrubHandlers(layout)}>
      <g class={followedMessage.value === null ? "" : "faded"}>{staticContent}</g>
      <Follow run={run} subject={subject} layout={layout} />
      {layout.compared !== null && <DivergenceMark layout={layout} bottom={scale.top} />}
      {covered.value && <FutureCover layout={layout} height={height} />}
      <Playhead layout={layout} top={(firstTimePanel?.top ?? 0) + em * 0.3} bend={scale.top} bottom={height} />
      {panels.all.map(({ panel, top }) => (
        <g key={panel.key} transform={`translate(0 ${top})`}>
          {panel.states}
        </g>
      ))}
    </svg>
  );
}

/** Marks the time at which two compared runs diverge. */
function DivergenceMark({ layout, bottom }: { layout: Layout; bottom: number }) {
  if (divergence.value === null) return null;
  const d = `M${layout.x(divergence.value)} 0V${bottom}`;
  return <path class="mark" d={d} stroke-width={layout.em / 6} stroke-dasharray="2 5" />;
}

function stackPanels(panels: readonly Panel[]) {
  let bottom = 0;
  const all = panels.map((panel) => {
    const top = bottom;
    bottom += panel.height;
    return { panel, top };
  });
  return { all, bottom };
}

function FutureCover({ layout, height }: { layout: Layout; height: number }) {
  // Leave events at the playhead visible.
  const x = layout.x(time.value) + layout.em * 0.75;
  return (
    <g>
      <rect class="veil" x={x} y={0} width={Math.max(0, layout.x1 - x + 4)} height={height} />
      {layout.x1 - x > layout.em * 4 && (
        <text class="strong middle soft" x={(x + layout.x1) / 2} y={height / 2} font-size={layout.em * 3}>
          ?
        </text>
      )}
    </g>
  );
}

function Playhead({ layout, top, bend, bottom }: { layout: Layout; top: number; bend: number; bottom: number }) {
  // Draw the line slightly to the right, so that it does not hide a change at this instant.
  const x = layout.x(time.value) + layout.em * 0.32;
  const d = `M${x} ${top}V${bend}${bottom > bend ? `L${linearX(layout, time.value)} ${bottom}` : ""}`;
  return (
    <>
      <path class="playhead-halo" d={d} stroke-width={layout.em * 0.4} />
      <path class="playhead" d={d} stroke-width={layout.em * 0.14} />
    </>
  );
}

/** Pointer handlers that drag the playhead and snap it to key moments. */
function scrubHandlers(layout: Layout) {
  const move = (event: PointerEvent) => {
    const svg = event.currentTarget as SVGSVGElement;
    const x = event.clientX - svg.getBoundingClientRect().left;
    const near = moments.value.filter((at) => Math.abs(layout.x(at) - x) < layout.em * 0.5);
    playing.value = false;
    goTo(near.at(-1) ?? layout.axis.value((x - layout.x0) / (layout.x1 - layout.x0)));
  };
  return {
    onPointerDown: (event: PointerEvent) => {
      const x = event.clientX - (event.currentTarget as SVGSVGElement).getBoundingClientRect().left;
      if (event.button !== 0 || x < layout.x0 - layout.em || x > layout.x1 + layout.em) return;
      (event.currentTarget as SVGSVGElement).setPointerCapture(event.pointerId);
      move(event);
    },
    onPointerMove: (event: PointerEvent) => {
      if ((event.currentTarget as SVGSVGElement).hasPointerCapture(event.pointerId)) move(event);
    },
  };
}
