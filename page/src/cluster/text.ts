/** Short, safe texts for what users have named or sent. */

import { formatCount } from "../run/format.ts";
import type { RecordState, Status } from "./state.ts";

/** The average width of a character in em, for a wide font. Layout uses it instead of measuring. */
export const CHAR_WIDTH = 0.62;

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
  const room = Math.max(1, limit - number.length);
  return (room > 3 ? shorten(stem, room) : [...shorten(stem, room + 1)].slice(0, room).join("")) + number;
}

/** Shortens a name such as `purchases-0` or `shop-250`, and keeps its number. */
export function shortenNumbered(name: string, limit: number): string {
  if (name.length <= limit) return shorten(name, limit);
  const number = /-\d{1,7}$/.exec(name.slice(-8))?.[0] ?? "";
  return shorten(name.slice(0, name.length - number.length), Math.max(2, limit - number.length)) + number;
}

/** Returns the text in a record's cell. The value of a simulated producer, `shop-250`, says less than its key. */
export function recordLabel({ key, value, marker }: RecordState): string {
  if (marker !== undefined) return marker === "commit" ? "C" : "A";
  if (key === null || key === undefined) return shortenNumbered(value ?? "", 10);
  if (value === undefined || /^[\w.-]{1,40}-\d+$/.test(value ?? "")) return shorten(key, 10);
  return `${shorten(key, 6)}:${value === null ? "∅" : shorten(value, 6)}`;
}

export function describeRecord(offset: number, record: RecordState | undefined): string {
  const part = (name: string, text: string | null | undefined) =>
    text === undefined ? "" : text === null ? `, no ${name}` : `, ${name} ${shorten(text, 60)}`;
  if (record?.removed) return `offset ${offset}: removed by compaction`;
  if (record?.marker !== undefined) return `offset ${offset}: ${record.marker} marker`;
  return `offset ${offset}${part("key", record?.key)}${part("value", record?.value)}`;
}

/** Returns a name without the prefix of its cluster: `dc1-broker-1` and `dc1/orders-0` become `broker-1` and `orders-0`. */
export function localName(name: string, cluster: string | undefined): string {
  const isPrefixed = cluster !== undefined && (name.startsWith(`${cluster}-`) || name.startsWith(`${cluster}/`));
  return isPrefixed ? name.slice(cluster.length + 1) : name;
}

/** `a, b and 3 more` */
export function listSome(items: readonly string[], limit: number): string {
  if (items.length <= limit) return items.join(", ");
  return `${items.slice(0, limit - 1).join(", ")} and ${formatCount(items.length - limit + 1)} more`;
}

/** The symbol tells a pause from a death without colour. */
export const STATUS_TEXT: Readonly<Record<Status, string>> = {
  running: "",
  starting: "starting",
  stopping: "stopping",
  paused: "❚❚ paused",
  dead: "✕ dead",
  stopped: "■ stopped",
};

/** Returns the first of the texts that fits into `width` em, or "". */
export function fitting(width: number, ...texts: readonly string[]): string {
  return texts.find((text) => text.length * CHAR_WIDTH <= width) ?? "";
}

export function classes(...names: readonly (string | false | undefined)[]): string {
  return names.filter(Boolean).join(" ");
}
