/**
 * The plan of a drawing with letters: producers on the left, one cluster in the middle, and consumers on the right.
 *
 * A narrow box first makes the letters narrower, then the font smaller, and only then are letters or partitions left
 * out. A low box makes the rows lower. Cards that are too tall get a smaller font of their own,
 * so that they do not shrink the cluster.
 */

import type { Card } from "./card-contents.ts";
import { chipText, type ShelfProps, shelfLimit } from "./chip.tsx";
import { needsOf } from "./log-letters.tsx";
import type { Parts } from "./parts.ts";
import { type Box, brokerRows, hasRacks, type Plan, type Shape, SIZES, type Sizes } from "./plan.ts";
import { CHAR_WIDTH, lengthOf } from "./text.ts";

/** Fonts in rem. Only a lack of room makes one smaller than `comfortable`. */
const SCREEN_FONTS = { largest: 1.4, comfortable: 1.2, smallest: 0.85 };
const PHONE_FONTS = { largest: 1.05, comfortable: 0.82, smallest: 0.82 };
const MIN_CARD_SCALE = 0.7;

/** Sizes in em. Those of cards repeat letters.css. */
const TALLEST_ROW = 4.7;
const DISK_NOTE = 1.2;
const RULE_WIDTH = 10.5;
/** The width of a sole log, and of several together. */
const USUAL_LOG = 14.5;
const USUAL_LOGS = 29;
const CARD = { head: 2.7, line: 1.15, shelfTitle: 1.5, shelfRow: 2, padding: 1.1, chip: 2, chipPadding: 0.8, again: 3 };

/** The widths of what shares the last line of the lowest arrangement. */
const LAST_LINE = { caption: 20, rule: 12, controller: 8 };

function sizesOf(isSole: boolean, isPhone: boolean, parts: Parts, density: Plan["density"]): Sizes {
  const hasController = parts.has("controller");
  const sizes: Sizes = {
    ...SIZES,
    cards: isSole ? 10.2 : 9.6,
    gutter: 2,
    name: 9.2,
    rack: 3.8,
    bus: hasController ? 2.6 : 0,
    gap: 0.5,
    log: 7,
    broker: 3.4 + (parts.has("disk") ? DISK_NOTE : 0),
    controllers: !hasController ? 0 : parts.has("controllers") ? 2.5 : 2.1,
    heading: 2.5,
    axis: parts.has("high_watermark") ? 1.3 : 0.2,
    reader: 1.4,
  };
  if (density !== undefined) {
    const low = {
      ...sizes,
      broker: sizes.broker - 0.65,
      heading: isSole && !parts.has("epochs") ? 1.4 : sizes.heading,
    };
    return density === "low" ? low : { ...low, controllers: 2.2, footer: 0 };
  }
  if (!isPhone) return sizes;
  const narrow = { ...sizes, gutter: 1.2, rack: 2.1, gap: 0.3, log: 6.3, broker: sizes.broker + 0.7 };
  return isSole ? { ...narrow, name: 7.2 } : { ...narrow, name: 5.5, bus: 0, heading: 3.7 };
}

/** Returns one plan in which all the shapes fit. */
export function letterPlanOf(shapes: readonly Shape[], box: Box, parts: Parts): Plan {
  const usual = arrange(shapes, box, parts, undefined);
  if (usual.scrolls || usual.font >= SCREEN_FONTS.comfortable) return usual;

  const densities: Plan["density"][] = parts.has("controller") ? ["low", "lowest"] : ["low"];
  return densities
    .map((density) => arrange(shapes, box, parts, density))
    .reduce((best, plan) => (plan.font > best.font ? plan : best), usual);
}

function arrange(shapes: readonly Shape[], box: Box, parts: Parts, density: Plan["density"]): Plan {
  const blocks = shapes.flatMap(({ blocks }) => blocks);
  const count = Math.max(1, ...blocks.map(({ partitions }) => partitions.length));
  const isSole = count === 1;
  const isPhone = !Number.isFinite(box.height);
  const sizes = sizesOf(isSole, isPhone, parts, density);

  const sideOf = (isReader: boolean) => shapes.map(({ cards }) => cards.filter((card) => !!card.isReader === isReader));
  const hasReaders = sideOf(true).flat().length > 0;
  const right = hasReaders && !isPhone ? sizes.cards + 1 : 0;
  const outside = (isPhone ? 0 : sizes.cards) + sizes.gutter + right;
  const fixed = outside + sizes.name + sizes.bus + sizes.edge + (blocks.some(hasRacks) ? sizes.rack : 0);

  const needs = blocks.flatMap(({ partitions }) => partitions.map((partition) => needsOf(partition, parts, isSole)));
  const fontFor = (columns: number) => box.width / (fixed + columns + count * sizes.gap + 0.1);
  const fonts = isPhone ? PHONE_FONTS : SCREEN_FONTS;
  // The answers to a question have logs of different lengths. The font ignores those for as long as it can.
  const usual = Math.max(fonts.comfortable, fontFor(Math.max(count * RULE_WIDTH, isSole ? USUAL_LOG : USUAL_LOGS)));
  const tightest = Math.max(sizes.log, ...needs.map((need) => need.fixed + need.slots * need.tight));
  const byWidth = Math.max(fonts.smallest, Math.min(usual, fontFor(count * tightest)));

  const rows = Math.max(1, ...blocks.map(brokerRows));
  const marks = Math.max(0, ...blocks.map(({ readers }) => readers.length));
  const needed =
    sizes.heading + rows * sizes.broker + sizes.axis + marks * sizes.reader + sizes.controllers + sizes.footer;
  const voters = Math.max(1, ...blocks.map(({ controllers }) => controllers.length));
  const quorum = parts.has("controllers") ? LAST_LINE.rule + voters * LAST_LINE.controller : LAST_LINE.controller;
  const byLastLine = density === "lowest" ? box.width / (outside + LAST_LINE.caption + quorum) : Infinity;
  const largest = density === undefined ? fonts.largest : fonts.comfortable;
  const font = Math.min(largest, byWidth, byLastLine, box.height / needed);

  const height = box.height / font;
  const tallest = Math.max(1, ...[...sideOf(false), ...sideOf(true)].map((cards) => heightOfCards(cards, sizes)));
  return {
    font,
    sizes,
    isSole,
    right,
    density,
    caption: box.width / font - outside - (density === "lowest" ? quorum : 0),
    logs: count,
    scrolls: isPhone,
    beside: !isPhone,
    corner: 0,
    compact: false,
    stacked: true,
    stretch: isPhone ? 0 : Math.max(0, Math.min(Math.max(TALLEST_ROW - sizes.broker, 0.6), (height - needed) / rows)),
    margin: 0,
    blocksPerRow: 1,
    blockWidth: box.width / font - outside,
    cards: Infinity,
    cardLines: Infinity,
    cardsPerRow: 1,
    cardScale: Math.max(MIN_CARD_SCALE, Math.min(1, height / tallest)),
  };
}

function heightOfCards(cards: readonly Card[], sizes: Sizes): number {
  const width = sizes.cards - CARD.padding;
  let height = 0;
  for (const { status, lines, shelves = [] } of cards) {
    height += CARD.head + (status === "running" ? 0 : CARD.line);
    for (const { text } of lines) height += CARD.line * Math.ceil((text.length * CHAR_WIDTH * 0.8) / width);
    for (const shelf of shelves)
      if (shelf.chips.length > 0) height += CARD.shelfTitle + CARD.shelfRow * rowsOf(shelf, width);
  }
  return height;
}

function rowsOf(shelf: ShelfProps, width: number): number {
  let rows = 0;
  let free = 0;
  for (const item of shelf.chips) {
    const length = lengthOf(chipText(item, shelfLimit(shelf), shelf.showsKeys));
    const chip = Math.max(CARD.chip, length * CHAR_WIDTH + CARD.chipPadding) + (item.isRepeat ? CARD.again : 0);
    if (chip > free) {
      rows++;
      free = width;
    }
    free -= chip;
  }
  return rows;
}
