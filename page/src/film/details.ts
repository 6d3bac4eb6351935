/**
 * The parts of a film that the cluster view reads. Older films lack them.
 * `docs/schemas/film.schema.json` describes them.
 */

import type { Column } from "./format.ts";

type Table<Name extends string> = Readonly<Record<"at" | Name, Column>>;

/** `until` is null if the fault lasts to the end of the run. */
export interface Lasting {
  readonly since: number;
  readonly until: number | null;
}

export interface FilmLink extends Lasting {
  readonly kind: "cut" | "slow";
  readonly from: readonly string[];
  readonly to: readonly string[];
  readonly one_way: boolean;
}

export interface FilmFault extends Lasting {
  readonly process: string;
  readonly kind: string;
  readonly text: string;
}

/** What programs have printed. `table` has a row for each line, and `omitted` counts the later ones that were not kept. */
export interface FilmOutput {
  readonly table: Table<"process" | "stream">;
  readonly lines: readonly string[];
  readonly omitted: number;
}

export interface FilmDetails {
  /** Present if the page is about an unmet expectation, a broken invariant or the finding of an audit. */
  readonly focus?: { readonly unmet: readonly string[] | null; readonly harms: readonly string[] };
  readonly output?: FilmOutput;
  /** The times from the first to the last request of a process that an intercept has harmed. */
  readonly intercepts?: readonly {
    readonly fact: number;
    readonly process: string;
    readonly api: string;
    readonly since: number;
    readonly until: number;
  }[];
  readonly groups?: readonly string[];
  readonly links?: readonly FilmLink[];
  readonly faults?: readonly FilmFault[];
  readonly voters?: readonly { readonly at: number; readonly cluster?: string; readonly voters: readonly number[] }[];
  readonly command_acks?: Readonly<Record<string, string>>;
  /** The messages that have a name of their own. */
  readonly names?: readonly {
    readonly process: number;
    readonly number: number;
    readonly name: string;
    readonly key?: string;
  }[];
  readonly texts?: readonly string[];
  readonly starts?: Table<"process" | "partition" | "offset">;
  readonly watermarks?: Table<"process" | "partition" | "offset">;
  readonly commits?: Table<"group" | "partition" | "offset">;
  readonly removed_commits?: Table<"group" | "partition">;
  readonly coordinators?: Table<"group" | "process">;
  readonly positions?: Table<"process" | "partition" | "offset">;
  readonly errors?: Table<"process" | "partition" | "count" | "error" | "outcome">;
  readonly resends?: Table<"process" | "count">;
  readonly records?: Table<"partition" | "offset" | "epoch" | "key" | "key_number" | "value" | "value_number">;
  readonly compactions?: Table<"process" | "partition" | "first" | "last">;
  readonly transactional?: Table<"process" | "partition" | "first" | "last" | "producer">;
  readonly processing?: Table<"process" | "partition" | "offset" | "delay" | "each">;
}

export function isInForce({ since, until }: Lasting, at: number): boolean {
  return since <= at && (until === null || at < until);
}
