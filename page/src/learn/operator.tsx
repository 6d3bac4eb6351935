/** The stop at which a lesson shows what an operator would have seen: the output of Kafka's tools, and a metric. */

import { label } from "../labels.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { Chart } from "./chart.tsx";
import { Prose } from "./frame.tsx";
import { commandsAt } from "./stops.ts";
import { ToolOutput } from "./tool-output.tsx";

interface OperatorProps {
  readonly run: Run;
  readonly metric: string;
  /** The time of the stop. */
  readonly until: Micros;
}

export function Operator({ run, metric, until }: OperatorProps) {
  const commands = commandsAt(run, until);

  return (
    <div class="operator">
      {commands.length > 0 && (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a long output scrolls, also by the keyboard.
        <section class="tool-output" aria-label={label("watch.terminal")} tabIndex={0}>
          {commands.map(({ at, text, lines, patterns }, index) => (
            <div key={index}>
              <p class="typed">
                <span class="moment">{label("watch.command_time", { seconds: Math.round(at / 1e6) })}</span>${" "}
                <Prose text={text} />
              </p>
              <ToolOutput lines={lines} patterns={patterns} />
            </div>
          ))}
        </section>
      )}
      <Chart run={run} metric={metric} until={until} commands={commands.map(({ at }) => at)} />
    </div>
  );
}
