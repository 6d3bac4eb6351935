/** Sends requests to `highwater ui`, and repeats them until it can be reached. */

import { signal } from "@preact/signals";
import { label } from "../labels.ts";
import { request } from "../server.ts";
import { STOPPED, type Transport } from "./runner.ts";

/** What keeps the page from its server, as a sentence; "" while it is connected. */
export const connectionProblem = signal("");

const RETRY_MS = 500;
const PING_MS = 2000;

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

export function serverTransport(): Transport {
  const page = crypto.randomUUID();
  let inProgress = new AbortController();
  const ping = () => post("ping", {}).then(() => setTimeout(ping, PING_MS));
  setTimeout(ping, PING_MS);
  return {
    send: async (call, body) => {
      const { signal } = inProgress;
      // The name of the page is for stopping its work, and filling in a task takes no time.
      const named = call === "task" ? body : { ...body, page };
      while (!signal.aborted) {
        const response = await post(call, named, signal);
        if (response !== null) return response;
        if (!signal.aborted) await pause(RETRY_MS);
      }
      return STOPPED;
    },
    stop: async () => {
      const stopped = inProgress;
      // The next request must not arrive before this one, which would stop it too.
      await post("stop", { page });
      inProgress = new AbortController();
      stopped.abort();
    },
  };
}

/** The number of requests so far, and that of the newest one that has ended. */
let [requests, newestEnded] = [0, 0];

/** Returns the response, or null if the request should be repeated. */
async function post(call: string, body: object, signal?: AbortSignal): Promise<string | null> {
  const number = ++requests;
  // An older request may have had the token of an earlier server.
  const report = (problem: string) => {
    if (number > newestEnded) [newestEnded, connectionProblem.value] = [number, problem];
  };
  try {
    const response = await request(`/v1/${call}`, { method: "POST", body: JSON.stringify(body), signal });
    const text = await response.text();
    report(response.status === 401 ? label("course.no_token") : "");
    if (response.ok) return text;
    if (response.status === 401 || response.status === 503) return null;
    const { message } = (JSON.parse(text) as { error: { message: string } }).error;
    return JSON.stringify({ refused: { text: message, shown: `error: ${message}` } });
  } catch {
    if (signal?.aborted !== true) report(label("course.connection_lost"));
    return null;
  }
}
