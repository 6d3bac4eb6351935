/** Shows why a run produced no film. */

import { useEffect, useRef } from "preact/hooks";
import { describeFailure } from "../runner/runner.ts";
import { runError } from "./rerun.ts";

export function RunError() {
  const box = useRef<HTMLPreElement>(null);
  // On a phone, the button that has started the run is far below.
  useEffect(() => void box.current?.scrollIntoView({ block: "nearest" }), [runError.value]);
  if (runError.value === null) return null;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users need focus to scroll it.
    <pre class="run-error" role="alert" tabIndex={0} ref={box}>
      {describeFailure(runError.value)}
    </pre>
  );
}
