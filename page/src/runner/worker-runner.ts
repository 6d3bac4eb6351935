/** Runs the simulator in a worker, started on first use. */

import { type BuiltInScenario, type Outcome, parseOutcome, type Request, type Runner } from "./runner.ts";
import type { WorkerMessage } from "./worker.ts";

/** The worker's source, inlined by the build: a page opened from disk cannot load other files. */
declare const WORKER: string;

export function createRunner(module: Uint8Array<ArrayBuffer>): Runner {
  let worker: Worker | null = null;
  let resolvePending: ((response: string | null) => void) | null = null;
  const send = (message: WorkerMessage) =>
    new Promise<string | null>((resolve) => {
      if (worker === null) {
        worker = new Worker(URL.createObjectURL(new Blob([WORKER], { type: "text/javascript" })));
        worker.postMessage({ module } satisfies WorkerMessage);
      }
      resolvePending = resolve;
      worker.onmessage = ({ data }: MessageEvent<string>) => resolve(data);
      worker.onerror = (event) =>
        resolve(JSON.stringify({ crash: event.message || "The browser could not start a worker." }));
      worker.postMessage(message);
    });
  // Responses carry no ID, so requests are sent one at a time.
  let last: Promise<unknown> = Promise.resolve();
  const call = (message: WorkerMessage) => {
    const response = last.then(() => send(message));
    last = response;
    return response;
  };
  let cachedScenarios: Promise<readonly BuiltInScenario[]> | null = null;
  return {
    scenarios: () => {
      cachedScenarios ??= call({ call: "scenarios", request: "" }).then((response) => {
        const scenarios: unknown = JSON.parse(response ?? "[]");
        return Array.isArray(scenarios) ? scenarios : [];
      });
      return cachedScenarios;
    },
    run: async (request: Request): Promise<Outcome> => {
      const response = await call({ call: "run", request: JSON.stringify(request) });
      return response === null ? { kind: "stopped" } : parseOutcome(response);
    },
    stop: () => {
      worker?.terminate();
      worker = null;
      resolvePending?.(null);
    },
  };
}
