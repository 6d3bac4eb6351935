/** Small symbols and labels that several pictures share. */

import type { ProcessStatus } from "../run/run.ts";
import { textWidth } from "./layout.ts";

interface MarkProps {
  readonly x: number;
  readonly y: number;
  /** Half the width of the mark. */
  readonly size: number;
}

export function Cross({ x, y, size }: MarkProps) {
  const d = `M${x - size} ${y - size}L${x + size} ${y + size}M${x + size} ${y - size}L${x - size} ${y + size}`;
  return (
    <>
      <path class="cross-halo" d={d} stroke-width={size * 1.1} />
      <path class="cross" d={d} stroke-width={size * 0.55} />
    </>
  );
}

export function PauseMark({ x, y, size }: MarkProps) {
  const bar = (offset: number) => `M${x + offset} ${y - size}v${2 * size}`;
  return <path class="cross pause-mark" d={bar(-size * 0.55) + bar(size * 0.55)} stroke-width={size * 0.55} />;
}

/** Marks the time at which a process stops running: a cross for a death, two bars for a pause, a square for a stop. */
export function StatusMark({ status, x, y, size }: MarkProps & { readonly status: ProcessStatus }) {
  if (status === "paused") return <PauseMark x={x} y={y} size={size} />;
  if (status !== "stopped") return <Cross x={x} y={y} size={size} />;
  return <rect class="bad" x={x - size * 0.8} y={y - size * 0.8} width={size * 1.6} height={size * 1.6} />;
}

/** A diamond, which is filled for an error. */
export function FindingMark({ x, y, size, isGrave }: MarkProps & { readonly isGrave: boolean }) {
  const d = `M${x} ${y - size}l${size} ${size}l${-size} ${size}l${-size} ${-size}z`;
  return <path class={isGrave ? "finding-mark bad" : "finding-mark paper"} d={d} stroke-width={size * 0.3} />;
}

/** A warning on a plain background, so that it can be read on hatching. `x` and `y` are its centre. */
export function Pill({ text, x, y, size }: { text: string; x: number; y: number; size: number }) {
  const width = textWidth(text, size, true) + size;
  return (
    <>
      <rect class="paper" x={x - width / 2} y={y - size * 0.62} width={width} height={size * 1.24} rx={size * 0.62} />
      <text class="strong bad middle" x={x} y={y + size * 0.35} font-size={size}>
        {text}
      </text>
    </>
  );
}

/** Returns the thickness of a leader's line. In a row that is high enough, it holds the word "leader". */
export function leaderWidth(em: number, row: number): number {
  return row >= em * 1.5 ? em * 0.95 : em * 0.45;
}

export function LeaderLabel({ x0, x1, y, em, row }: { x0: number; x1: number; y: number; em: number; row: number }) {
  const size = em * 0.82;
  if (leaderWidth(em, row) < size || textWidth("leader", size, true) > x1 - x0 - em * 1.4) return null;
  return (
    <text class="strong on-leader" x={x0 + em * 0.7} y={y + size * 0.36} font-size={size}>
      leader
    </text>
  );
}
