/** A picture is a vertical stack of panels. Each panel draws relative to its own top edge. */

import type { JSX } from "preact";
import { ellipsize, type Layout, textWidth } from "../picture/layout.ts";

export interface Panel {
  readonly key: string;
  readonly height: number;
  /** True if the horizontal axis shows offsets instead of time. */
  readonly offsetAxis?: boolean;
  /** Content that does not depend on the playhead. */
  readonly drawing: JSX.Element;
  /** Content that shows the state at the playhead. */
  readonly states?: JSX.Element;
}

interface NameProps {
  readonly layout: Layout;
  readonly y: number;
  readonly text: string;
  /** Text for narrow layouts. */
  readonly short?: string;
  readonly size?: number;
  /** Name of the process; clicking the label opens its what-if menu. */
  readonly who?: string;
}

/** Label to the left of a row. Long names use a smaller font. */
export function Name({ layout, y, text, short, size = 1.15, who }: NameProps) {
  if (layout.narrow) {
    return (
      <text class="strong" data-who={who} x={0} y={y} font-size={layout.em * Math.min(1, size)}>
        {short ?? text}
      </text>
    );
  }
  const space = layout.x0 - layout.em * 0.6;
  const fits = Math.min(1, Math.max(0.75, space / textWidth(text, layout.em * size, true)));
  return (
    <text class="strong" data-who={who} x={0} y={y} font-size={layout.em * size * fits}>
      {ellipsize(text, space, layout.em * size * fits, true)}
    </text>
  );
}

interface StateProps {
  readonly layout: Layout;
  readonly y: number;
  readonly state: string;
  readonly bad: boolean;
  readonly detail: string;
}

/** State of a row at the playhead, shown to its right. */
export function State({ layout, y, state, bad, detail }: StateProps) {
  if (layout.narrow) return null;
  const x = layout.x1 + layout.em * 1.7;
  const space = layout.width - x;
  return (
    <>
      <text class={`strong ${bad ? "bad" : ""}`} x={x} y={y} font-size={layout.em * 1.26}>
        {ellipsize(state, space, layout.em * 1.26, true)}
      </text>
      <text class="soft" x={x} y={y + layout.em * 1.37}>
        {ellipsize(detail, space, layout.em)}
      </text>
    </>
  );
}
