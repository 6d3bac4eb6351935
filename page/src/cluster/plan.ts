/**
 * Chooses the arrangement and the font size at which the view fits its box.
 *
 * The choice depends only on how many things there are, not on their state, and it can be made for all moments of a run at
 * once. So the picture stays still during playback, and a seek does not restyle all of it.
 */

import { type Block, MANY_BROKERS } from "./blocks.ts";
import type { Card } from "./card-contents.ts";
import { CHAR_WIDTH } from "./text.ts";

/** The sizes of a drawing with bars, in em. The view passes the sizes of its plan to the style sheets. */
export const SIZES = {
  cards: 10.8,
  gutter: 2.2,
  name: 7.1,
  rack: 3.6,
  /** The label to the left of a compact log. */
  inset: 3.7,
  /** The wires from the brokers to the controller. */
  bus: 0,
  /** The end of a row, after its last log. */
  edge: 0.6,
  /** The narrowest column. */
  log: 10.5,
  gap: 0.9,
  broker: 3.45,
  compact: 1.35,
  controllers: 2,
  heading: 1.5,
  axis: 1.3,
  reader: 2.25,
  footer: 1.4,
  line: 1.25,
};

export type Sizes = Readonly<typeof SIZES>;

const STACKED_SIZES: Sizes = { ...SIZES, heading: 2.4 };
const MIN_LOG = SIZES.log;
const MIN_GRID = 5;
/** With more partitions than this, only one is shown beside the grid. */
const MANY_PARTITIONS = 12;
const FONTS = [1.1, 1.05, 1, 0.95, 0.9, 0.85, 0.8, 0.75, 0.7, 0.65, 0.6, 0.55, 0.5];
/** A smaller font cannot be read from the back of a hall, so nearly any other arrangement is better. */
const LEGIBLE_FONT = 0.8;
/** With this font, small text has 20 px in projector mode at 1280 × 720. */
const PROJECTOR_FONT = 1.57;
const PROJECTOR_FONTS = [PROJECTOR_FONT, 1.5, 1.4, 1.3, 1.2, ...FONTS];
/** A box as wide as the screen, in rem, has long logs even with a larger font. */
const WIDE_BOX = 75;
/** Large text is worth a shorter log. */
const PROJECTOR_MIN_LOG = 9;
const MAX_STRETCH = 1.1;
const PHONE_FONT = 0.85;
/** The lines of a card above the clusters, and the least that one beside them needs. */
const CARD_LINES = 4;
const CORNER_LINES = 3;
const CORNER_ROWS = 2;

/** In rem. The height is infinite where the page scrolls. */
export interface Box {
  readonly width: number;
  readonly height: number;
  /** True if the projector's font is chosen whenever some arrangement fits with it. */
  readonly largeText?: boolean;
}

export interface Plan {
  /** In rem. All other lengths are in em. */
  readonly font: number;
  readonly sizes: Sizes;
  /** True if the page scrolls, so that text may wrap. */
  readonly scrolls: boolean;
  /** True if the rule of a partition is beneath its name, false if beside it. */
  readonly stacked: boolean;
  /** True if there is one partition with letters. The frame of its ISR is then around whole brokers. */
  readonly isSole: boolean;
  /** With letters: the number of columns to keep room for, the width of the consumers' side, and the cards' font. */
  readonly logs?: number;
  readonly right?: number;
  readonly cardScale?: number;
  /** With letters in a low box, the rows are `low`. If they are `lowest`, the caption is beside the controllers too. */
  readonly density?: "low" | "lowest";
  /** With letters: the width of the caption. */
  readonly caption?: number;
  /** True if the cards of clients are beside the clusters, false if above. */
  readonly beside: boolean;
  /** The height of the cards if they take the place of a first cluster, which evens an odd number. Otherwise 0. */
  readonly corner: number;
  /** True if a broker has one line. */
  readonly compact: boolean;
  /** The height that is added to each broker's row to fill the box. */
  readonly stretch: number;
  /** The empty height above the view, and beneath it. */
  readonly margin: number;
  readonly blocksPerRow: number;
  readonly blockWidth: number;
  readonly cards: number;
  readonly cardLines: number;
  readonly cardsPerRow: number;
}

/** The widths of a block's columns. `grid` is 0 if all partitions are shown as logs. */
export interface Columns {
  readonly logs: number;
  readonly log: number;
  readonly grid: number;
}

export function columnsOf(block: Block, { blockWidth, compact, sizes, logs: reserved }: Plan): Columns {
  const room = blockWidth - sizes.name - (hasRacks(block) ? sizes.rack : 0) - sizes.bus - sizes.edge;
  // Above bars, a heading such as `purchases-0 2 of 3` should be whole, unless the name is very long.
  const heading = reserved === undefined ? Math.min(14, block.longestName * CHAR_WIDTH + 4.9) : 0;
  const least = Math.max(sizes.log, heading) + sizes.gap + (compact ? sizes.inset / 2 : 0);
  const count = block.partitions.length;
  const shares = [reserved ?? count, count].find((columns) => columns <= 1 || columns * least <= room);
  if (shares !== undefined) return { logs: count, log: room / Math.max(1, shares) - sizes.gap, grid: 0 };

  const logs = count > MANY_PARTITIONS ? 1 : Math.max(1, Math.floor((room - MIN_GRID) / least));
  const grid = Math.max(Math.min(MIN_GRID, room / 3), Math.min(count * 0.9, room - logs * (least + 3)));
  return { logs, log: (room - grid) / logs - sizes.gap, grid };
}

export function hasRacks({ racks }: Block): boolean {
  return racks.some(({ name }) => name !== undefined);
}

/** The contents that a layout must fit. */
export interface Shape {
  readonly blocks: readonly Block[];
  readonly cards: readonly Card[];
}

/** Returns a text that differs whenever the plan for this shape can. */
export function shapeKey({ blocks, cards }: Shape): string {
  const key = (block: Block) => {
    const { racks, readers, partitions, longestName } = block;
    return [
      racks.map(({ name }) => name !== undefined),
      brokerRows(block),
      readers.length,
      partitions.length,
      longestName,
    ];
  };
  return [cards.length, ...blocks.map(key)].join(";");
}

/** Returns the plan for `shape`. The arrangement and the font are chosen so that `others` fit too. */
export function planOf(shape: Shape, others: readonly Shape[], box: Box): Plan {
  const scrolls = !Number.isFinite(box.height);
  const perRow = Array.from({ length: Math.max(1, Math.min(3, shape.blocks.length)) }, (_, index) => index + 1);
  // A second line in the headings would cost a projector its large font.
  const stacked =
    scrolls ||
    (!box.largeText && [shape, ...others].some(({ blocks }) => blocks.some(({ partitions }) => partitions.length > 1)));
  const usual = box.width >= WIDE_BOX ? [1.3, 1.2, ...FONTS] : FONTS;
  const choices = (scrolls ? [PHONE_FONT] : box.largeText ? PROJECTOR_FONTS : usual).flatMap((font) =>
    (scrolls ? [false] : [true, false]).flatMap((beside) =>
      [false, true].flatMap((compact) =>
        perRow.map((blocksPerRow) => ({ font, beside, compact, blocksPerRow, stacked: stacked && !compact })),
      ),
    ),
  );
  const plans = choices.map((choice) => {
    const rated = [shape, ...others].map(({ blocks, cards }) => rate(blocks, cards.length, box, choice));
    const stretch = Math.min(...rated.map(({ plan }) => plan.stretch));
    const margin = Math.min(...rated.map(({ plan }) => plan.margin));
    return { plan: { ...rated[0].plan, stretch, margin }, score: Math.min(...rated.map(({ score }) => score)) };
  });
  return plans.reduce((best, next) => (next.score > best.score ? next : best)).plan;
}

type Choice = Pick<Plan, "font" | "beside" | "compact" | "blocksPerRow" | "stacked">;

function rate(blocks: readonly Block[], cards: number, box: Box, choice: Choice): { plan: Plan; score: number } {
  const { font, beside, compact, blocksPerRow } = choice;
  const [width, height] = [box.width / font, box.height / font];
  const room = width - (beside && cards > 0 ? SIZES.cards : 0);
  const hasCorner = box.largeText && !beside && cards > 0 && blocksPerRow === 2 && blocks.length % 2 === 1;
  const cardHeight = (lines: number) => lines * SIZES.line + 1.1;
  const corner = hasCorner ? Math.max(heightOf(blocks[0], choice), CORNER_ROWS * cardHeight(CORNER_LINES)) : 0;
  const cardsWidth = hasCorner ? width / 2 : width;
  const cardsPerRow = beside ? 1 : Math.max(1, Math.min(cards, Math.floor((cardsWidth - SIZES.gutter) / SIZES.cards)));
  const cardRows = hasCorner ? Math.floor(corner / cardHeight(CORNER_LINES)) : 1;
  const capacity = beside ? Math.floor((height - SIZES.footer) / cardHeight(2)) : cardRows * cardsPerRow;
  const shown = Math.min(cards, Number.isFinite(height) ? capacity : 8);
  const lines = ((height - SIZES.footer) / Math.max(1, shown) - cardHeight(0)) / SIZES.line;
  const cardLines = beside || !Number.isFinite(height) ? Math.min(9, lines) : hasCorner ? CORNER_LINES : CARD_LINES;

  let needed = SIZES.footer + (beside || hasCorner || cards === 0 ? 0 : cardHeight(CARD_LINES));
  let rows = 0;
  for (let first = hasCorner ? -1 : 0; first < blocks.length; first += blocksPerRow) {
    const neighbours = blocks.slice(Math.max(0, first), first + blocksPerRow);
    needed += Math.max(first < 0 ? corner : 0, ...neighbours.map((block) => heightOf(block, choice)));
    rows += Math.max(...neighbours.map(brokerRows));
  }
  const stretch = Number.isFinite(height)
    ? Math.max(0, Math.min(MAX_STRETCH, (height - needed - 0.3) / (rows || 1)))
    : 0;
  const blockWidth = room / blocksPerRow - SIZES.gutter;
  const margin = Number.isFinite(height) ? Math.max(0, height - needed - stretch * rows) / 2 : 0;
  const sizes = choice.stacked ? STACKED_SIZES : SIZES;
  const plan = {
    ...choice,
    sizes,
    isSole: false,
    scrolls: !Number.isFinite(height),
    corner,
    stretch,
    margin,
    blockWidth,
    cards: shown,
    cardLines,
    cardsPerRow,
  };
  const columns = blocks.map((block) => columnsOf(block, plan));
  const minLog = box.largeText ? PROJECTOR_MIN_LOG : MIN_LOG;
  const lack = Math.max(0, needed - height) + Math.max(0, ...columns.map(({ log }) => minLog - log));
  const bonuses = [
    [compact === blocks.some((block) => brokerRows(block) > MANY_BROKERS), 0.17],
    [font === PROJECTOR_FONT, 2],
    [beside, 0.16],
    [
      columns.every(
        ({ grid, logs }, index) => grid === 0 || logs >= 2 || blocks[index].partitions.length > MANY_PARTITIONS,
      ),
      0.15,
    ],
    [
      columns.every(
        ({ grid, logs }, index) => grid === 0 || logs >= 3 || blocks[index].partitions.length > MANY_PARTITIONS,
      ),
      0.25,
    ],
    [
      columns.every(({ grid }, index) => grid === 0 || grid >= Math.min(16, 0.1 * blocks[index].partitions.length)),
      0.2,
    ],
    // The list in the heading of a log beside a grid needs more room than a name.
    [columns.every(({ grid, log }) => grid === 0 || log >= MIN_LOG + 3), 0.15],
    [shown === cards, box.width >= WIDE_BOX && !box.largeText ? 0.4 : 0.1],
    [cardLines >= CARD_LINES, 0.04],
    [columns.every(({ grid }) => grid === 0), 0.2],
  ] as const;
  const bonus = bonuses.reduce((sum, [earned, worth]) => sum + (earned ? worth : 0), 0);
  return { plan, score: lack > 0 ? -lack : 2 + font + bonus - 5 * Math.max(0, LEGIBLE_FONT - font) };
}

export function brokerRows({ rows }: Block): number {
  return rows.length;
}

function heightOf(block: Block, { compact, stacked }: Choice): number {
  const sizes = stacked ? STACKED_SIZES : SIZES;
  const brokers = brokerRows(block) * (compact ? sizes.compact : sizes.broker);
  return sizes.heading + brokers + sizes.axis + block.readers.length * sizes.reader + sizes.controllers;
}
