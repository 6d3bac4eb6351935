/** Words the simulator's news with the labels, and lays it out as a headline and a note. It finds out nothing itself. */

import type { News, NewsChange, NewsStatement } from "../film/news.ts";
import { type LabelKey, label } from "../labels.ts";
import type { Input } from "../play/connection.ts";
import type { Turn } from "../play/session.ts";
import { shortList } from "./sentences.ts";

/** The characters that fit one line of the headline, and two lines of the note. */
const HEADLINE_CHARS = 56;
const NOTE_CHARS = 170;
/** A statement that must be shown names as many things as there are letters. */
const MAX_ESSENTIAL_NAMES = 26;

export interface Narration {
  readonly headline: string;
  readonly note: string;
  /** True if the headline reports a loss. */
  readonly isBad: boolean;
}

/** Returns the words for some news. `action` is a sentence about what has caused it. */
export function narrate(news: News, action = ""): Narration {
  const others = news.changes.map((change) => sentenceOf("change", change));
  const essential = others.filter((_, index) => isEssential(news.changes[index]));
  const hasMajor = news.changes.some(({ rank }) => rank !== "minor");
  const summary = news.summary === null || hasMajor ? "" : sentenceOf("why", news.summary);

  // If the line is too short for both, a major change goes before the action, which the student knows.
  const result = summary || (others[0] ?? "");
  const hasRoom = join([action, result]).length <= HEADLINE_CHARS;
  const headline = hasRoom ? [action, result] : [(!hasMajor && action) || result];
  if (headline.includes(others[0])) others.shift();
  while (others.length > 0 && join([...headline, others[0]]).length <= HEADLINE_CHARS)
    headline.push(...others.splice(0, 1));

  // The note has all that is essential, and the reason of each waiting message. The rest is added while there is room.
  const note = others.filter((sentence) => essential.includes(sentence));
  note.push(...news.reasons.map((reason) => sentenceOf("why", reason)));
  const fits = (sentence: string) => note.length === 0 || join([...note, sentence]).length <= NOTE_CHARS;
  for (const sentence of [...news.details.map((detail) => sentenceOf("why", detail)), ...others])
    if (!note.includes(sentence) && fits(sentence)) note.push(sentence);
  if (!headline.includes(action) && fits(action)) note.unshift(action);

  return {
    headline: join(headline) || label("change.nothing"),
    note: join(note) || label("why.nothing"),
    isBad: news.changes.some(({ rank }) => rank === "loss"),
  };
}

/** Returns the words that answer a turn of a session. `end` is the session's present time. */
export function narrateTurn({ since, inputs, outcome }: Omit<Turn, "answered">, news: News, end: number): Narration {
  if (outcome === "undone") return narrate(news, label("change.you_back"));
  if (outcome === "nothing_to_undo") return narrate(news, label("change.nothing_to_undo"));
  if (outcome === "failed") return narrate(news, label("change.command_failed"));

  const input = inputs[inputs.length - 1];
  if (!["wait", "pass", "next_change"].includes(input.kind)) return narrate(news, actionOf(input));

  const waited = end - since < 1e6 ? "" : label("change.you_wait", { count: Math.round((end - since) / 1e6) });
  const isQuiet = news.changes.length === 0 && news.summary === null;
  return narrate(news, join([waited, isQuiet ? label("change.nothing") : ""]));
}

const isEssential = ({ rank }: Partial<NewsChange>) => rank === "loss" || rank === "essential";
const join = (sentences: readonly string[]) => sentences.filter((sentence) => sentence !== "").join(" ");

function sentenceOf(prefix: "change" | "why", statement: NewsStatement): string {
  const limit = isEssential(statement) ? MAX_ESSENTIAL_NAMES : undefined;
  const fields = Object.entries(statement).map(([key, it]) => [key, Array.isArray(it) ? shortList(it, limit) : it]);
  const { kind, names, times = 1 } = statement;
  const sentence = label(`${prefix}.${kind}` as LabelKey, { ...Object.fromEntries(fields), count: names.length });
  return times > 1 ? label("change.times", { sentence, count: times }) : sentence;
}

function actionOf(input: Input): string {
  switch (input.kind) {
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
    case "heal_link":
      return label(`change.you_${input.kind}`, { name: targetName(input.target), other: targetName(input.other) });
    case "hold":
    case "release":
      return label(`change.you_${input.kind}`, { name: targetName(input.target), api: input.api });
    default:
      if (!("target" in input)) return label("change.you_command");
      return label(`change.you_${input.kind}`, { name: targetName(input.target) });
  }
}

function targetName(target: string): string {
  const rack = /^rack:(.*)/.exec(target)?.[1];
  return rack === undefined ? target : label("change.rack", { rack });
}
