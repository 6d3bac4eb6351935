/**
 * The offset axis that the replicas and consumers of a partition share.
 *
 * It is elastic, like the time line: the last few records get a cell each, and the history before them is squeezed so
 * that every stretch between two notable offsets stays visible, whether it has 3 records or 300,000.
 */

import type { LogState, PartitionState } from "./state.ts";
import { CHAR_WIDTH, recordLabel } from "./text.ts";

/** The font size of labels on a log, in em. */
export const SMALL = 0.82;
/** The share of the width that the cells of a long log get. */
const CELL_SHARE = 0.45;
const MAX_CELLS = 24;
/** Only the starts of the latest epochs get room of their own. */
const MAX_EPOCHS = 4;

export interface OffsetScale {
  /** In em. */
  readonly width: number;
  /** The offsets that divide the history, from 0 to `firstCell`. */
  readonly stops: readonly number[];
  readonly firstCell: number;
  /** Returns the distance of an offset from the left edge, in em. */
  x(offset: number): number;
}

export function logEndOf({ replicas, highWatermark = 0 }: PartitionState): number {
  return replicas.reduce((end, { log }) => Math.max(end, log?.end ?? 0), highWatermark);
}

/** `longest` is the end of the longest log of the topic: a shorter partition is drawn shorter. */
export function scaleOf(partition: PartitionState, width: number, longest: number): OffsetScale {
  const logs = partition.replicas.flatMap(({ log }) => log ?? []);
  const end = logEndOf(partition);
  const cell = cellWidth(
    logs.find((log) => log.end === end),
    width,
  );
  const fitsWhole = Math.max(end, longest) * cell <= width && end <= MAX_CELLS;
  const cells = fitsWhole ? end : Math.min(end, MAX_CELLS, Math.max(1, Math.floor((width * CELL_SHARE) / cell)));
  const firstCell = end - cells;
  const notable = [
    partition.highWatermark,
    partition.watermarkBeforeLoss,
    partition.lastStableOffset,
    ...logs.flatMap((log) => [log.start, log.end, log.compacted?.next]),
    ...logs.flatMap(({ epochs = [] }) => epochs.slice(-MAX_EPOCHS).map(({ first }) => first)),
  ];
  const inside = notable.filter((offset): offset is number => offset !== undefined && offset > 0 && offset < firstCell);
  const stops = [...new Set([0, ...inside, firstCell])].sort((a, b) => a - b);

  const share = firstCell === 0 ? 0 : Math.max(Math.min(1, 0.2 * (stops.length - 1)), end / Math.max(end, longest));
  const history = (width - cells * cell) * share;
  const weights = stops.slice(1).map((next, index) => 0.12 + Math.sqrt((next - stops[index]) / firstCell));
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  const x = (offset: number) => {
    if (offset >= firstCell) return history + (Math.min(offset, end) - firstCell) * cell;
    let before = 0;
    for (const [index, weight] of weights.entries()) {
      before += weight * Math.min(1, Math.max(0, (offset - stops[index]) / (stops[index + 1] - stops[index])));
    }
    return total === 0 ? 0 : (history * before) / total;
  };
  return { width, stops, firstCell, x };
}

function cellWidth(log: LogState | undefined, width: number): number {
  let chars = 2;
  for (let offset = Math.max(log?.start ?? 0, (log?.end ?? 0) - 12); offset < (log?.end ?? 0); offset++) {
    chars = Math.max(chars, recordLabel(log?.recordAt?.(offset) ?? {}).length);
  }
  return Math.min(width * CELL_SHARE, chars * CHAR_WIDTH * SMALL + 0.5);
}

export interface Label {
  /** Where it points, in em. */
  readonly x: number;
  /** From the longest to the shortest. */
  readonly texts: readonly string[];
  readonly kind: string;
}

/** Places labels in one line without overlap. They get shorter until they fit, and then the last ones are dropped. */
export function placeLabels(labels: readonly Label[], width: number): (Label & { left: number; text: string })[] {
  const widthOf = (text: string) => text.length * CHAR_WIDTH * SMALL + 0.7;
  const forms = Math.max(0, ...labels.map(({ texts }) => texts.length));
  for (let form = 0; form < forms; form++) {
    const placed = labels.map((label) => ({ ...label, left: 0, text: label.texts[form] ?? label.texts.at(-1) }));
    if (placed.reduce((sum, { text }) => sum + widthOf(text), 0) > width + 0.5) continue;
    let free = 0;
    for (const label of placed.sort((a, b) => a.x - b.x)) {
      label.left = Math.max(free, label.x - widthOf(label.text) / 2);
      free = label.left + widthOf(label.text);
    }
    free = width + 0.5;
    for (const label of placed.toReversed()) free = label.left = Math.min(label.left, free - widthOf(label.text));
    return placed;
  }
  return labels.length <= 1 ? [] : placeLabels(labels.slice(0, -1), width);
}
