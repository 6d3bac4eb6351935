/** Text that comes and goes with the playhead. Showing it again is cheaper than creating it and laying it out. */

import type { ComponentChildren } from "preact";
import { useRef } from "preact/hooks";

/** While `children` is false, the last ones keep their layout, hidden from view, the keyboard and screen readers. */
export function Kept({ children }: { children: ComponentChildren }) {
  const last = useRef(children);
  if (children !== false) last.current = children;
  return <div class={children === false ? "kept absent" : "kept"}>{last.current}</div>;
}
