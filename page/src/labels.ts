// The words of the course and of the drawing. A lesson may name its language, and replace any of them.
import { signal } from "@preact/signals";
import ENGLISH from "./labels.json";

export type LabelKey = keyof typeof ENGLISH;

/** What fills the placeholders of a label. A list is joined as the language does it: "A, B and C". */
export type LabelValues = Record<string, string | number | readonly string[]>;

/** The keys `language` and `labels` of a scenario. */
export interface Wording {
  language?: string;
  labels?: Record<string, string>;
}

/** British lists have no comma before "and", like the lessons. */
const ENGLISH_LOCALE = "en-GB";

function localeOf(language: string): string {
  try {
    return (language !== "en" && Intl.ListFormat.supportedLocalesOf(language)[0]) || ENGLISH_LOCALE;
  } catch {
    // The tag is malformed.
    return ENGLISH_LOCALE;
  }
}

function compile({ language = "en", labels }: Wording) {
  const locale = localeOf(language);
  return {
    language,
    labels,
    lists: new Intl.ListFormat(locale),
    plurals: new Intl.PluralRules(locale),
    numbers: new Intl.NumberFormat(locale, { useGrouping: false }),
  };
}

const current = signal(compile({}));

/** Switches to the words of a lesson, or back to English. Components that show labels render again. */
export function setWording(wording: Wording = {}): void {
  const { language, labels } = current.peek();
  if (language === (wording.language ?? "en") && labels === wording.labels) return;
  current.value = compile(wording);
  if (typeof document !== "undefined") document.documentElement.lang = current.peek().language;
}

export const listOf = (items: readonly string[]): string => current.value.lists.format(items);

/**
 * The text of a label, with its `{placeholders}` filled in.
 *
 * The value `count` chooses among plural forms: "KEY.one" (or .zero, .two, .few, .many) goes before "KEY" itself.
 */
export function label(key: LabelKey, values: LabelValues = {}): string {
  const { labels, plurals, numbers } = current.value;
  const english: Record<string, string> = ENGLISH;
  const { count } = values;
  const form = typeof count === "number" ? `${key}.${plurals.select(count)}` : key;
  const text = labels?.[form] ?? labels?.[key] ?? english[count === 1 ? `${key}.one` : key] ?? english[key];

  return text.replace(/\{(\w+)\}/g, (placeholder, name: string) => {
    if (!Object.hasOwn(values, name)) return placeholder;
    const value = values[name];
    if (typeof value === "number") return numbers.format(value);
    return typeof value === "string" ? value : listOf(value);
  });
}
