/** The words of Try: what the student did, what has changed since, and why something waits. */

import { label } from "../labels.ts";
import type { Input } from "../play/connection.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { changesOf } from "./changes.ts";
import { reasonsAt } from "./reasons.ts";

/** The characters that fit one line of the headline, and two lines of the note. */
const HEADLINE_CHARS = 56;
const NOTE_CHARS = 170;

export interface Narration {
  readonly headline: string;
  readonly note: string;
  /** True if the headline reports a loss. */
  readonly isBad: boolean;
}

/** Describes the end of a session. `inputs` are those of the last click, and `since` is the time of that click. */
export function narrate(session: Run, since: Micros, inputs: readonly Input[]): Narration {
  const input = inputs.at(-1);
  const isUndo = input?.kind === "back" || since > session.end;
  const isWait = input?.kind === "wait" || input?.kind === "next_change";

  // A click takes effect at `since` itself, so the state before it is a microsecond older.
  const before = isUndo ? session.end : Math.max(0, isWait ? since : since - 1);
  const changes = changesOf(session, before, input !== undefined && "target" in input ? input.target : undefined);
  const { summary, reasons, details } = reasonsAt(session, session.end);

  // If the line is too short for both, a change goes before the action, which the student knows.
  const action = input === undefined ? "" : actionOf(input, session.end - since);
  const others = [...changes.major, ...changes.minor];
  const result = (changes.major.length === 0 && summary) || others.shift() || (isWait ? label("change.nothing") : "");
  const hasRoom = result === "" || join([action, result]).length <= HEADLINE_CHARS;
  const headline = hasRoom ? [action, result] : [result === summary ? action || result : result];
  while (others.length > 0 && join([...headline, others[0]]).length <= HEADLINE_CHARS)
    headline.push(...others.splice(0, 1));

  // Every waiting message gets its reason. The rest is added while there is room.
  const note = [...reasons];
  const fits = (sentence: string) => note.length === 0 || join([...note, sentence]).length <= NOTE_CHARS;
  for (const sentence of [...details, ...others]) if (fits(sentence)) note.push(sentence);
  if (!headline.includes(action) && fits(action)) note.unshift(action);

  return {
    headline: join(headline) || label("change.nothing"),
    note: join(note) || label("why.nothing"),
    isBad: changes.hasLoss,
  };
}

function join(sentences: readonly string[]): string {
  return sentences.filter((sentence) => sentence !== "").join(" ");
}

function actionOf(input: Input, elapsed: Micros): string {
  switch (input.kind) {
    case "wait":
    case "pass":
    case "next_change":
      return elapsed < 1e6 ? "" : label("change.you_wait", { count: Math.round(elapsed / 1e6) });
    case "lines":
    case "interrupt":
    case "end_of_input":
    case "edited":
    case "topic":
    case "message":
    case "producer":
    case "consumer":
      return label("change.you_command");
    case "back":
    case "preferred_election":
    case "unclean_election":
      return label(`change.you_${input.kind}`);
    case "send":
      return label("change.you_send", { message: input.name });
    case "acks":
      return label("change.you_acks", { name: input.target, acks: input.acks });
    case "min_isr":
      return label("change.you_min_isr", { needs: input.min_isr });
    case "cut":
      return label("change.you_cut", { name: targetName(input.target), other: targetName(input.other) });
    case "hold":
    case "release":
      return label(`change.you_${input.kind}`, { name: targetName(input.target), api: input.api });
    case "heal_link":
      return label("change.you_heal_link", { name: targetName(input.target), other: targetName(input.other) });
    default:
      return label(`change.you_${input.kind}`, { name: targetName(input.target) });
  }
}

function targetName(target: string): string {
  const rack = /^rack:(.*)/.exec(target)?.[1];
  return rack === undefined ? target : label("change.rack", { rack });
}
