/** The files in test/chapters: the clicks that bear out a chapter's words, and that solve or fail its task. */

import { readFileSync } from "node:fs";
import type { Input } from "../src/play/connection.ts";

export interface Claim {
  /** A quote from the chapter. */
  readonly says: string;
  readonly variant: string | null;
  /** The headline of the stop from which Try continues. */
  readonly stop: string;
  readonly inputs: readonly Input[];
  readonly then: Readonly<Record<string, object>>;
}

export interface Proof {
  readonly claims: readonly Claim[];
  readonly solution: readonly Input[];
  readonly wrong: readonly (readonly Input[])[];
}

export function proofOf(chapter: string): Proof {
  return JSON.parse(readFileSync(`test/chapters/${chapter}.json`, "utf8"));
}
