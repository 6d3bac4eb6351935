/** The tab "What if" of a run that the page cannot simulate. It saves the changed scenario for the command line. */

import { useState } from "preact/hooks";
import { course } from "../learn/course.ts";
import { kafkaOption } from "../run/kafka.ts";
import type { Run } from "../run/run.ts";
import { createBranch, type WhatIfAction } from "../scenario/branch.ts";
import { formatScenario } from "../scenario/format.ts";
import { ComparisonTable } from "./compare.tsx";
import { runner } from "./rerun.ts";
import { save } from "./save.ts";
import { time } from "./state.ts";
import { Actions } from "./what-if.tsx";

export function hasProgram(run: Run): boolean {
  return run.film.clients.some(({ kind }) => kind === "program");
}

/** The students who get a course without the simulator have no `highwater` either, which could run a changed scenario. */
export function offersWhatIf(): boolean {
  return runner.value !== null || course.value.length === 0;
}

export function WhatIfAsFile({ run }: { run: Run }) {
  const [saved, setSaved] = useState<{ from: Run; name: string }>();
  if (run.steps.length === 0) {
    return (
      <p>
        This run has no steps to change. <code>highwater ui</code> opens a cluster that you can break.
      </p>
    );
  }
  const saveBranch = (action: WhatIfAction) => {
    const { scenario, at } = createBranch(run, time.peek(), action);
    // A browser would rename a second file of the same name, and the command would run the first.
    const name = `what-if-${Math.round(at / 1e6)}s-${Date.now().toString(36).slice(-4)}`;
    save(`${name}.json`, "application/json", formatScenario(scenario));
    setSaved({ from: run, name });
  };
  const isKafka = run.film.kafka !== undefined;
  const isBuiltIn = !hasProgram(run) && !isKafka && run.reproduce.startsWith(`highwater run ${run.lab.name} `);
  return (
    <section class="stack what-if" aria-label="What if">
      {saved?.from === run ? (
        <Instructions run={run} name={saved.name} />
      ) : (
        <p>
          <strong>
            {hasProgram(run)
              ? "A page cannot run your program."
              : isKafka
                ? "A page cannot run Apache Kafka."
                : "This page holds a film of the run, without the simulator."}
          </strong>{" "}
          Choose a fault to get a scenario file, and the command that runs it.
        </p>
      )}
      <Actions run={run} onChoose={saveBranch} />
      {isBuiltIn && (
        <p>
          To see each change at once, run <code>highwater ui {run.lab.name}</code>
        </p>
      )}
      <ComparisonTable run={run} />
    </section>
  );
}

function Instructions({ run, name }: { run: Run; name: string }) {
  if (run.reproduce.startsWith("scenario.seed(")) {
    return (
      <div class="stack" role="status">
        <p>Saved {name}.json. Load it in your test, add the same functions, and run it:</p>
        <pre>{`Scenario::from_file("${name}.json")?.seed(${run.lab.seed})`}</pre>
      </div>
    );
  }
  const flag = hasProgram(run) ? " --allow-programs" : "";
  return (
    <div class="stack" role="status">
      <p>
        Saved {name}.json. {hasProgram(run) && "Move it beside this run's scenario file. "}
        {run.lab.text.includes("[hidden]") && "Replace each [hidden] in it by its value. "}
        This command runs it and writes its page:
      </p>
      <pre>{`highwater run ${name}.json --seed ${run.lab.seed}${kafkaOption(run)}${flag} --html ${name}.html`}</pre>
    </div>
  );
}
