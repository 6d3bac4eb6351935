/** Draws a message as a coloured letter. For accessibility, its outline and hidden text also show its state. */

import { label } from "../labels.ts";
import type { Chip } from "./state.ts";
import { abbreviate, withKey } from "./text.ts";

/** A longer label is a word, and has a smaller font. */
export const MAX_LETTER_LENGTH = 2;
/** On a shelf with more chips than this, words are abbreviated. */
const FEW_CHIPS = 3;
const SHORT_WORD = 3;

interface LetterProps {
  readonly chip: Chip;
  /** The most characters of the label that have room. */
  readonly limit?: number;
  readonly showsKey?: boolean;
  /** A second line, such as the key. */
  readonly note?: string;
  /** What a screen reader says after the name. */
  readonly remarks?: readonly (string | false)[];
}

export function chipText({ letter }: Chip, limit: number, showsKey = false): string {
  const text = abbreviate(letter.label, limit);
  return showsKey ? withKey(letter, text) : text;
}

export function LetterChip({ chip, limit = Infinity, showsKey, note, remarks = [] }: LetterProps) {
  const { letter, state, isRepeat } = chip;
  const text = chipText(chip, limit, showsKey);
  const remark = [state === "lost" && label("picture.message.lost"), ...remarks].filter(Boolean).join(", ");
  const title = letter.key === null ? letter.name : `${letter.key}: ${letter.name}`;
  return (
    <span class="chip" data-state={state} data-colour={letter.colour} title={title}>
      <span class="label" data-word={text.length > MAX_LETTER_LENGTH}>
        {text}
      </span>
      {isRepeat && <small class="again">{label("picture.message.again")}</small>}
      {note && <small class="key">{note}</small>}
      {remark !== "" && <span class="visually-hidden">, {remark}</span>}
    </span>
  );
}

export interface ShelfProps {
  readonly kind: "acknowledged" | "assumed" | "waiting" | "failed" | "processed" | "working" | "abandoned" | "deleted";
  readonly title: string;
  readonly chips: readonly Chip[];
  readonly showsKeys?: boolean;
}

/** Returns the most characters of a label on a shelf. */
export function shelfLimit({ kind, chips }: ShelfProps): number {
  return chips.length > FEW_CHIPS || kind === "deleted" ? SHORT_WORD : Infinity;
}

/** A titled list of letters. An empty one is left out. */
export function Shelf(shelf: ShelfProps) {
  const { kind, title, chips } = shelf;
  if (chips.length === 0) return null;
  return (
    <div class="shelf" data-shelf={kind}>
      <span>{title}</span>
      <ul aria-label={title}>
        {chips.map((chip, index) => (
          <li key={index}>
            <LetterChip chip={chip} limit={shelfLimit(shelf)} showsKey={shelf.showsKeys} />
          </li>
        ))}
      </ul>
    </div>
  );
}
