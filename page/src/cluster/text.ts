/** Short, safe texts for what users have named or sent. */

import { type LabelKey, label } from "../labels.ts";
import { formatCount } from "../run/format.ts";
import type { Letter, RecordState, Status } from "./state.ts";

/** The average width of a character in em, for a wide font. Layout uses it instead of measuring. */
export const CHAR_WIDTH = 0.62;
/** The width of a rule such as `2 of 3, needs 2`, which has many spaces, compared with other text. */
export const RULE_DENSITY = 0.88;
export const MAX_KEY_LENGTH = 6;

/** Control characters, and those that change the direction of the text around them. */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Returns at most `limit` characters, without invisible ones. */
export function shorten(text: string, limit: number): string {
  if (text.length <= limit) return text.replace(INVISIBLE, "·");
  const chars = [...text.slice(0, 2 * limit + 2).replace(INVISIBLE, "·")];
  return chars.length > limit ? `${chars.slice(0, limit - 1).join("")}…` : chars.join("");
}

const WIDE = /[\p{Extended_Pictographic}\p{Ideographic}\p{sc=Hangul}\p{sc=Kana}\p{sc=Hira}]/gu;

/** Returns the number of characters, with emoji and East Asian ones counted twice. */
export function lengthOf(text: string): number {
  return [...text].length + (text.match(WIDE)?.length ?? 0);
}

/** Shortens a message's name, and keeps the number that tells it from others: `Melding 1` becomes `Mel…1`, or `M1`. */
export function abbreviate(name: string, limit: number): string {
  if (name.length <= limit) return shorten(name, limit);
  const number = /\d{1,3}$/.exec(name.slice(-3))?.[0] ?? "";
  const stem = name.slice(0, name.length - number.length);
  const room = number !== "" && limit - number.length <= 3 ? 1 : Math.max(1, limit - number.length);
  return (room > 3 ? shorten(stem, room) : [...shorten(stem, room + 1)].slice(0, room).join("")) + number;
}

/** Shortens a name such as `purchases-0` or `shop-250`, and keeps its number. */
export function shortenNumbered(name: string, limit: number): string {
  if (name.length <= limit) return shorten(name, limit);
  const number = /-\d{1,7}$/.exec(name.slice(-8))?.[0] ?? "";
  return shorten(name.slice(0, name.length - number.length), Math.max(2, limit - number.length)) + number;
}

/** Drops the start of a long name as far as another name shares it: `eu-west-1a` beside `eu-west-1b` becomes `…1a`. */
export function withoutSharedStart(name: string, all: readonly string[], limit: number): string {
  const others = all.filter((other) => other !== name && other.length > limit);
  if (name.length <= limit || others.length === 0) return name;

  // The name that is most alike decides, since `us-east-1a` must not keep `eu-west-1a` and `-1b` from differing.
  let shared = 0;
  while (shared < name.length - 1 && others.some((other) => other.startsWith(name.slice(0, shared + 1)))) shared++;
  if (shared < limit - 1) return name;

  // A whole word reads better, if the difference then still fits between two ellipses.
  const word = name.slice(0, shared).search(/[a-z\d]*$/i);
  return `…${name.slice(shared - word < limit - 2 ? word : shared)}`;
}

/** Returns the text in a record's cell. The value of a simulated producer, `shop-250`, says less than its key. */
export function recordLabel({ key, value, marker }: RecordState): string {
  if (marker !== undefined) return marker === "commit" ? "✓" : "✕";
  if (key === null || key === undefined) return shortenNumbered(value ?? "", 10);
  if (value === undefined || /^[\w.-]{1,40}-\d+$/.test(value ?? "")) return shorten(key, 10);
  return `${shorten(key, 6)}:${value === null ? "∅" : shorten(value, 6)}`;
}

/** Returns `ann:A`, or `A` for a message without a key. */
export function withKey({ key }: Letter, text: string): string {
  return key === null ? text : `${abbreviate(key, MAX_KEY_LENGTH)}:${text}`;
}

export function describeRecord(offset: number, record: RecordState | undefined): string {
  if (record?.removed) return label("picture.record.removed", { offset });
  if (record?.marker === "commit") return label("picture.record.commit", { offset });
  if (record?.marker === "abort") return label("picture.record.abort", { offset });

  const part = (text: string | null | undefined, present: LabelKey, absent: LabelKey) =>
    text === undefined ? [] : [text === null ? label(absent) : label(present, { text: shorten(text, 60) })];
  return [
    label("picture.record.offset", { offset }),
    ...part(record?.key, "picture.record.key", "picture.record.no_key"),
    ...part(record?.value, "picture.record.value", "picture.record.no_value"),
  ].join(", ");
}

/** Returns a name without the prefix of its cluster: `dc1-broker-1` and `dc1/orders-0` become `broker-1` and `orders-0`. */
export function localName(name: string, cluster: string | undefined): string {
  const isPrefixed = cluster !== undefined && (name.startsWith(`${cluster}-`) || name.startsWith(`${cluster}/`));
  return isPrefixed ? name.slice(cluster.length + 1) : name;
}

/** The simulator calls a command without a name `command-3`, which the person who typed it has never seen. */
export function clientTitle(name: string): string {
  return /^command-\d+$/.test(name) ? label("picture.command") : name;
}

/** `a, b and 3 more` */
export function listSome(items: readonly string[], limit: number): string {
  if (items.length <= limit) return items.join(", ");
  return label("picture.and_more", {
    names: items.slice(0, limit - 1).join(", "),
    count: formatCount(items.length - limit + 1),
  });
}

/** Returns a label for a count, which has its thousands separated. */
export function countLabel(key: LabelKey, count: number): string {
  return label(key, { count: count < 1000 ? count : formatCount(count) });
}

/** The symbol tells a pause from a death without colour. */
const STATUSES: Readonly<Record<Status, { symbol: string; word: LabelKey }>> = {
  running: { symbol: "", word: "picture.status.running" },
  starting: { symbol: "", word: "picture.status.starting" },
  stopping: { symbol: "", word: "picture.status.stopping" },
  paused: { symbol: "❚❚ ", word: "picture.status.paused" },
  dead: { symbol: "✕ ", word: "picture.status.dead" },
  stopped: { symbol: "■ ", word: "picture.status.stopped" },
};

export const statusWord = (status: Status) => label(STATUSES[status].word);

/** Returns the symbol and the word for a status, or "" for a process that runs. */
export function statusText(status: Status): string {
  return status === "running" ? "" : STATUSES[status].symbol + statusWord(status);
}

/** Returns the first of the texts that fits into `width` em, or "". */
export function fitting(width: number, ...texts: readonly string[]): string {
  return texts.find((text) => text.length * CHAR_WIDTH <= width) ?? "";
}

export function classes(...names: readonly (string | false | undefined)[]): string {
  return names.filter(Boolean).join(" ");
}
