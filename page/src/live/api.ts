/** The requests to the control API, and its responses. docs/fixtures.md and docs/reference/json.md describe them. */

import { request } from "../server.ts";

export interface Overview {
  readonly at_seconds: number;
  readonly bootstrap: string;
  readonly protocol: string;
  readonly nodes: readonly Node[];
  readonly controller: number | null;
  readonly topics: readonly Topic[];
  readonly groups: readonly Group[];
  readonly producers: readonly Producer[] | null;
  readonly links: readonly { readonly from: string; readonly to: string; readonly cut: boolean }[];
}

export interface Node {
  readonly name: string;
  readonly id: number;
  readonly port: number;
  readonly broker: boolean;
  readonly controller: boolean;
  readonly rack: string | null;
  readonly status: "starting" | "running" | "stopping" | "paused" | "stopped" | "dead";
  readonly fenced: boolean;
  readonly responded: boolean;
  readonly failure: string | null;
}

export interface Topic {
  readonly name: string;
  readonly id: string;
  readonly internal: boolean;
  readonly partitions: readonly Partition[];
}

export interface Partition {
  readonly partition: number;
  readonly leader: number | null;
  readonly leader_epoch: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  readonly logs: readonly Log[];
}

export interface Log {
  readonly broker: number;
  readonly start: number;
  readonly end: number;
  readonly bytes: number;
  readonly epochs: readonly (readonly [epoch: number, first: number])[];
  readonly leading?: {
    readonly epoch: number;
    readonly high_watermark: number;
    readonly last_stable_offset: number;
    readonly min_isr: number;
  };
}

export interface Group {
  readonly group: string;
  readonly state: string;
  readonly coordinator: number;
  readonly members: readonly {
    readonly member_id: string;
    readonly client_id: string;
    readonly assignment: readonly string[];
  }[];
  readonly offsets: readonly { readonly topic: string; readonly partition: number; readonly offset: number }[];
}

export interface Producer {
  readonly client_id: string;
  readonly connected: boolean;
  readonly acks: number;
  readonly acknowledged: number;
  readonly waiting: number;
  readonly refused: number;
  readonly error: string | null;
}

export interface Setting {
  readonly name: string;
  readonly value: string | null;
  readonly source: "topic" | "broker" | "default";
  readonly documentation: string | null;
}

/** The beginning of a key or value: text, or hexadecimal digits if it is binary. */
export interface Shown {
  readonly text: string;
  readonly binary: boolean;
  readonly size: number;
  readonly shortened: boolean;
}

export interface Message {
  readonly offset: number;
  readonly timestamp: number;
  readonly leader_epoch: number;
  readonly key: Shown | null;
  readonly value: Shown | null;
  readonly headers: readonly (readonly [Shown, Shown | null])[];
  readonly header_count: number;
  readonly transaction: "open" | "committed" | "aborted" | "commit_marker" | "abort_marker" | null;
}

export interface MessageQuery {
  readonly topic: string;
  readonly partitions?: readonly number[];
  readonly before?: number;
  readonly limit: number;
  readonly max_bytes?: number;
}

export interface PartitionMessages {
  readonly partition: number;
  readonly broker: number | null;
  readonly records: readonly Message[];
  readonly problem: string | null;
}

export interface NewMessage {
  readonly partition?: number;
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: readonly (readonly [string, string])[];
}

export interface Delivery {
  readonly partition: number | null;
  readonly offset: number | null;
  readonly error: { readonly code: string; readonly message: string; readonly may_be_written: boolean } | null;
}

/** `status` is 0 if there was no response. */
export class ApiError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** The time after which a request that only reads counts as lost, in milliseconds. */
const READ_TIMEOUT = 4000;

async function call<T>(path: string, body: unknown, timeout?: number): Promise<T> {
  const init = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
  const signal = timeout === undefined ? undefined : AbortSignal.timeout(timeout);
  const lost = (): never => {
    throw new ApiError(0, "The cluster does not respond.");
  };
  const response = await request(`/v1/${path}`, { ...init, signal }).catch(lost);
  const result = await response.json().catch(lost);
  if (response.ok) return result;
  throw new ApiError(response.status, [result.error?.message, result.error?.help].filter(Boolean).join("\n"));
}

export const readOverview = () => call<Overview>("overview", undefined, READ_TIMEOUT);

export const readSettings = async (topic: string) =>
  (await call<{ settings: Setting[] }>("settings", { topic }, READ_TIMEOUT)).settings;

export const readMessages = async (query: MessageQuery) =>
  (await call<{ partitions: PartitionMessages[] }>("messages", query, 3 * READ_TIMEOUT)).partitions;

export const produce = async (topic: string, acks: string, messages: readonly NewMessage[]) =>
  (await call<{ deliveries: Delivery[] }>("produce", { topic, acks, messages })).deliveries;

export const createTopic = (topic: object) => call<unknown>("topics", topic);

export const runSteps = async (...steps: readonly object[]) =>
  (await call<{ steps: { output?: string; error_output?: string }[] }>("steps", steps)).steps;
