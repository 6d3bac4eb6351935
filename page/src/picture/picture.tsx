/** The picture of a run: a stack of panels and a time scale, crossed by one playhead. */

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Panel } from "../panels/panel.tsx";
import { panelsOf, projectorPanelsOf } from "../panels/panels.ts";
import type { Run } from "../run/run.ts";
import { breakpointsOf, isAbnormal, type Subject } from "../run/subject.ts";
import { projectorDetails } from "../view/side-pane.tsx";
import {
  covered,
  currentSubject,
  divergence,
  followedMessage,
  goTo,
  moments,
  playing,
  projector,
  time,
} from "../view/state.ts";
import { elasticAxis, type Interval } from "./axis.ts";
import { activeFaults, faultsOf } from "./faults.ts";
import { createLayout, type Layout } from "./layout.ts";
import { Playhead } from "./playhead.tsx";
import { Durations, FindingMarks, linearX, ScaleConnectors } from "./scale.tsx";

/** A subject's indexes refer to its own run. */
interface Shown {
  readonly run: Run;
  readonly subject: Subject;
}

interface PictureProps extends Shown {
  /** A run that is drawn above this one, on the same axis. */
  readonly compared: Shown | null;
  /** Renders the slider beneath the picture. */
  children(layout: Layout): ComponentChildren;
}

export function Picture({ run, subject, compared, children }: PictureProps) {
  const box = useRef<HTMLDivElement>(null);
  const isBrief = projector.value && !projectorDetails.value;
  const { width, em } = useSize(box, `${projector.value} ${isBrief}`);
  const content = useMemo(() => {
    if (width === 0) return null;
    const axis = axisFor(compared === null ? [{ run, subject }] : [compared, { run, subject }], width / em);
    const layout = createLayout(width, em, axis, compared?.run ?? null);
    // Two clusters side by side leave no room for a picture.
    if (isBrief) return { layout, panels: compared === null ? projectorPanelsOf(run, subject, layout) : [] };
    if (compared === null) return { layout, panels: panelsOf(run, subject, layout) };
    const before = panelsOf(compared.run, compared.subject, { ...layout, compared: run }, "before");
    const renamed = before.map((panel) => ({ ...panel, key: `before ${panel.key}` }));
    const gap = { key: "gap", height: em * 0.5, drawing: <path class="slants" d={`M0 ${em * 0.1}H${width}`} /> };
    return { layout, panels: [...renamed, gap, ...panelsOf(run, subject, layout, "now")] };
  }, [run, subject, compared?.run, width, em, isBrief]);
  return (
    <div class="picture" ref={box}>
      {content !== null && content.panels.length > 0 && <Drawing run={run} {...content} />}
      {content !== null && children(content.layout)}
    </div>
  );
}

/** With more faults than this, they get no room of their own on the axis: that would leave none for the subject. */
const FEW_FAULTS = 6;

/** Builds the time axis shared by the given runs. `space` is its width in ems. */
function axisFor(shown: readonly Shown[], space: number) {
  if (shown[0].subject.kind === "program") return laneAxis(shown[0]);
  const faultTimes = (run: Run) => (faultsOf(run).length > FEW_FAULTS ? [] : faultsOf(run).map(({ from }) => from));
  const abnormal = (at: number) =>
    shown.some(({ run, subject }) => isAbnormal(run, subject, at) || activeFaults(run, at).length > 0);
  const faultsWithin = (from: number, to: number) =>
    shown.flatMap(({ run }) => faultsOf(run)).filter((fault) => from < fault.from && fault.from < to).length;
  return elasticAxis({
    from: 0,
    to: Math.max(...shown.map(({ run }) => run.end)),
    breakpoints: shown.flatMap(({ run, subject }) => [...breakpointsOf(run, subject), ...faultTimes(run)]),
    max: Math.max(4, Math.floor(space / 7)),
    short: 100_000,
    weight: ({ from, to }) => (abnormal((from + to) / 2) ? 1.3 : 0.6) * Math.min(4, 1 + faultsWithin(from, to) / 2),
  });
}

/** Gives each step of a program about the same room, however short it is. */
function laneAxis({ run, subject }: Shown) {
  const breakpoints = breakpointsOf(run, subject);
  const weight = ({ from, to }: Interval) => (from === 0 || to === run.end ? 0.5 : 1);
  return elasticAxis({
    from: 0,
    to: run.end,
    breakpoints,
    max: breakpoints.length,
    near: 0,
    short: 10_000_000,
    weight,
  });
}

/** Tracks the width and font size of the picture's container. They are measured again when `mode` changes. */
function useSize(box: { current: HTMLDivElement | null }, mode: string): { width: number; em: number } {
  const [size, setSize] = useState({ width: 0, em: 16 });
  useLayoutEffect(() => {
    const element = box.current;
    if (element === null) return undefined;
    const measure = () =>
      setSize({ width: element.clientWidth, em: Number.parseFloat(getComputedStyle(element).fontSize) });
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    // The font also depends on the window's height.
    addEventListener("resize", measure);
    measure();
    return () => {
      observer.disconnect();
      removeEventListener("resize", measure);
    };
  }, [mode]);
  return size;
}

function Drawing({ run, panels, layout }: { run: Run; panels: readonly Panel[]; layout: Layout }) {
  const { em } = layout;
  // The layers keep their identity, so that moving the playhead does not render them again.
  const { drawing, labels, states, top, scale } = useMemo(() => {
    const { placed, bottom } = stackPanels(panels);
    const layer = (part: "drawing" | "labels" | "states") =>
      placed.map(({ panel, top }) => (
        <g key={panel.key} transform={`translate(0 ${top})`}>
          {panel[part]}
        </g>
      ));
    const scale = { top: bottom + em * 1.05, height: em * 0.9 };
    return {
      drawing: (
        <g>
          {layer("drawing")}
          <ScaleConnectors layout={layout} {...scale} />
          <FindingMarks run={run} layout={layout} y={scale.top + em * 0.2} />
        </g>
      ),
      labels: (
        <g>
          {layer("labels")}
          <Durations layout={layout} y={bottom + em * 0.8} />
        </g>
      ),
      states: <g>{layer("states")}</g>,
      top: placed.find(({ panel }) => !panel.offsetAxis)?.top ?? 0,
      scale,
    };
  }, [run, panels, layout]);
  const height = scale.top + scale.height;
  const faded = followedMessage.value === null || currentSubject.value?.kind === "program" ? "" : "faded";
  return (
    <svg width={layout.width} height={height} aria-hidden="true" {...scrubHandlers(layout)}>
      <g class={faded}>{drawing}</g>
      <Playhead layout={layout} top={top} bend={scale.top} />
      <g class={faded} data-labels>
        {labels}
      </g>
      {layout.compared !== null && <DivergenceMark layout={layout} bottom={scale.top} />}
      {covered.value && <FutureCover layout={layout} top={top} bottom={height - 2} />}
      <Pointer layout={layout} {...scale} />
      {states}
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
  const placed = panels.map((panel) => {
    const top = bottom;
    bottom += Math.round(panel.height);
    return { panel, top };
  });
  return { placed, bottom };
}

function FutureCover({ layout, top, bottom }: { layout: Layout; top: number; bottom: number }) {
  // At a key moment, leave its marks visible.
  const x = layout.x(time.value) + layout.em * (moments.value.includes(time.value) ? 0.6 : 0.1);
  return (
    <g>
      <rect
        class="veil"
        x={x}
        y={top - 2}
        width={Math.max(0, layout.x1 - x + layout.em * 0.5)}
        height={bottom - top + 2}
      />
      {layout.x1 - x > layout.em * 4 && (
        <text
          class="strong middle soft"
          x={(x + layout.x1) / 2}
          y={(top + bottom) / 2 + layout.em}
          font-size={layout.em * 3}
        >
          ?
        </text>
      )}
    </g>
  );
}

/** Connects the playhead with the slider, which shows linear time. */
function Pointer({ layout, top, height }: { layout: Layout; top: number; height: number }) {
  const d = `M${layout.x(time.value)} ${top}L${linearX(layout, time.value)} ${top + height}`;
  return <path class="playhead" d={d} stroke-width={layout.em * 0.14} />;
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
