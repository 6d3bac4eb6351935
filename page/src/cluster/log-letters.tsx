/** A short log, with a letter for each message. If its column is too narrow, the oldest letters become a count. */

import { label } from "../labels.ts";
import { LetterChip, MAX_LETTER_LENGTH, Shelf } from "./chip.tsx";
import { type Column, line } from "./log-bar.tsx";
import { logEndOf, type OffsetScale, SMALL } from "./offset-scale.ts";
import type { Parts } from "./parts.ts";
import type { LetterRoom, LogState, PartitionState, ReplicaState } from "./state.ts";
import { abbreviate, CHAR_WIDTH, fitting, MAX_KEY_LENGTH } from "./text.ts";
import type { View } from "./view.ts";

/** Widths in em. */
const CELL = 2.7;
const TIGHT_CELL = 1.7;
const CELL_PADDING = 0.6;
const STAR = 1.3;
/** The count of the letters that have no room. letters.css repeats it. */
const EARLIER = 2.1;
const MARGIN = 0.25;
/** The room that the title of the deleted letters needs, beyond that of one letter. */
const DELETED_TITLE = 1.6;

/** Even an empty log has room for this many letters, so that the first ones change no size. Words need it all. */
const MIN_CELLS = 3;
const MIN_RULER = 5;
/** The font of a key, in em. letters.css repeats it. */
const KEY_FONT = 0.9;
const TIGHT_LENGTH = 3;
const EPOCH_LENGTH = 3;
const NO_ROOM: LetterRoom = { cells: 0, dropped: 0, labelLength: 1, keyLength: 0 };

/** Returns the name of the place at an offset of a replica, for `data-place`. */
export function cellPlace(partition: string, broker: string, offset: number): string {
  return `${partition} ${broker} ${offset}`;
}

/** Returns what a partition's logs need, in em: `fixed` once, and between `tight` and `roomy` for each of `slots`. */
export function needsOf({ room = NO_ROOM }: PartitionState, parts: Parts, isSole: boolean) {
  const note = Math.min(MAX_KEY_LENGTH, room.keyLength) + (parts.has("epochs") ? EPOCH_LENGTH : 0);
  const length = Math.max(room.labelLength, note);
  const lead = isSole ? MARGIN : STAR;
  return {
    lead,
    fixed: lead + MARGIN + (isSole && room.dropped > 0 ? DELETED_TITLE : 0),
    slots: Math.max(
      room.labelLength > MAX_LETTER_LENGTH ? 1 : isSole ? MIN_RULER : MIN_CELLS,
      room.cells + room.dropped,
    ),
    roomy: Math.max(CELL, length * CHAR_WIDTH + CELL_PADDING),
    tight: length === 1 ? TIGHT_CELL : TIGHT_LENGTH * CHAR_WIDTH + CELL_PADDING - MARGIN,
  };
}

export function letterScaleOf(partition: PartitionState, width: number, { parts, plan }: View): OffsetScale {
  const { lead, fixed, slots, roomy, tight } = needsOf(partition, parts, plan.isSole);
  const pitch = Math.max(tight, Math.min(roomy, (width - fixed) / slots));
  const dropped = Math.max(0, ...partition.replicas.map(({ letters }) => letters?.dropped.length ?? 0));
  // Without the allowance, a rounding error could cost the last slot.
  const fitIn = (room: number) => Math.max(1, Math.floor(room / pitch + 0.01) - dropped);

  const end = logEndOf(partition);
  const firstCell = end > fitIn(width - fixed) ? end - fitIn(width - fixed - EARLIER) : 0;
  const earlier = firstCell > 0 ? EARLIER : 0;
  const x = (offset: number) =>
    lead + (offset < firstCell ? (earlier * offset) / firstCell : earlier + (offset - firstCell) * pitch);
  return { width, firstCell, stops: [0, firstCell], x };
}

function pitchOf(scale: OffsetScale): number {
  return scale.x(scale.firstCell + 1) - scale.x(scale.firstCell);
}

/** Returns the offsets that have a slot, also the empty ones to which a message may be on its way. */
function slotsOf({ partition, scale }: Column): number[] {
  const all = Array.from({ length: Math.max(MIN_RULER, partition.room?.cells ?? 0) }, (_, offset) => offset);
  return all.filter((offset) => offset >= scale.firstCell && scale.x(offset + 1) <= scale.width);
}

const slotStyle = (scale: OffsetScale) => ({ "--cell": `${pitchOf(scale).toFixed(3)}em`, left: `${scale.x(0)}em` });

export function Ruler({ column, isNamed, width }: { column: Column; width: number; isNamed: boolean }) {
  const { scale } = column;
  const slots = slotsOf(column).filter((offset) => scale.x(offset + 1) <= width);
  const rest = width - scale.x(scale.firstCell + slots.length);
  return (
    <div class="cv-ruler" style={slotStyle(scale)} aria-hidden="true">
      {scale.firstCell > 0 && <span class="cv-earlier">…</span>}
      {slots.map((offset) => (
        <span key={offset}>{offset}</span>
      ))}
      {isNamed && fitting(rest, label("picture.log.offset"))}
    </div>
  );
}

interface Props {
  readonly view: View;
  readonly column: Column;
  readonly replica: ReplicaState;
  readonly broker: string;
}

export function LogLetters({ view: { parts }, column, replica, broker }: Props) {
  const { partition, scale } = column;
  const { cells = [], dropped = [] } = replica.letters ?? {};
  const { end = 0, flushed = end } = replica.log ?? {};
  const onDisk = parts.has("disk") ? flushed : end;
  const earlier = cells.filter(({ offset }) => offset < scale.firstCell).length;
  const characters = (pitchOf(scale) - CELL_PADDING) / CHAR_WIDTH;
  const limit = Math.max(MAX_LETTER_LENGTH, Math.round(characters));
  const keyLimit = Math.max(MAX_LETTER_LENGTH, Math.round(characters / KEY_FONT));
  // The high watermark says nothing about a replica outside the ISR.
  const hasWatermark =
    parts.has("high_watermark") && partition.leader !== null && partition.isr.includes(replica.broker);

  const chipAt = (offset: number) => {
    const cell = cells.find((cell) => cell.offset === offset);
    if (cell === undefined) return <Gap log={replica.log} offset={offset} />;
    const epoch = parts.has("epochs") ? label("picture.message.epoch", { epoch: cell.epoch }) : "";
    const key = abbreviate(cell.letter.key ?? "", epoch === "" ? keyLimit : Math.max(1, limit - EPOCH_LENGTH));
    const remarks = [
      cell.state === "pending" && label("picture.message.pending"),
      offset >= onDisk && label("picture.log.not_on_disk"),
    ];
    return <LetterChip chip={cell} limit={limit} note={`${key} ${epoch}`.trim()} remarks={remarks} />;
  };

  return (
    <>
      <ol class="cv-slots" style={slotStyle(scale)} aria-label={label("picture.log.of", { broker })}>
        {scale.firstCell > 0 && <li class="cv-earlier">{earlier > 0 && <small>{earlier}×</small>}</li>}
        {slotsOf(column).map((offset) => (
          <li key={offset} data-place={cellPlace(partition.name, broker, offset)} aria-hidden={offset >= end}>
            {chipAt(offset)}
          </li>
        ))}
      </ol>
      {parts.has("disk") && replica.log?.flushed !== undefined && (
        <Disk scale={scale} flushed={Math.min(flushed, end)} end={end} />
      )}
      <Shelf kind="deleted" title={label("picture.log.dropped")} chips={dropped} />
      {hasWatermark && line(scale, partition.highWatermark, "cv-watermark")}
    </>
  );
}

/** Marks the place of a record that compaction or retention has removed. */
function Gap({ log, offset }: { log: LogState | undefined; offset: number }) {
  if (log === undefined || offset >= log.end) return null;
  const isDeleted = offset < log.start;
  if (!isDeleted && !log.recordAt?.(offset)?.removed) return null;

  const text = label(isDeleted ? "picture.record.deleted" : "picture.record.removed", { offset });
  return <span class="cv-vacated" role="img" aria-label={text} title={text} />;
}

/** Underlines what is on the disk, and what is only in memory. A screen reader gets that with each letter. */
function Disk({ scale, flushed, end }: { scale: OffsetScale; flushed: number; end: number }) {
  const warning = flushed < end ? label("picture.log.not_on_disk") : "";
  const border = scale.x(flushed);
  const warningAt = Math.min(border, scale.width - warning.length * CHAR_WIDTH * SMALL);
  const left = `${(100 * warningAt) / scale.width}%`;
  const span = (first: number, next: number) => ({
    left: `${scale.x(first)}em`,
    width: `${scale.x(next) - scale.x(first)}em`,
  });
  return (
    <div class="cv-disk" aria-hidden="true">
      <i class="cv-flushed" style={span(0, flushed)} />
      {flushed < end && <i class="cv-unflushed" data-from={flushed} style={span(flushed, end)} />}
      {flushed > 0 && warningAt === border && (
        <small class="soft" style={{ left }}>
          {label("picture.log.on_disk")}
        </small>
      )}
      {flushed < end && (
        <small class="bad" style={{ left }}>
          {warning}
        </small>
      )}
    </div>
  );
}
