/**
 * A replica's log: its history as bars, its last records as cells, and the partition's watermarks as lines.
 *
 * The parts of a log are plain functions that return keyed elements. A seek changes a hundred of them, and a
 * component for each would add to its time.
 */

import { type LabelKey, label } from "../labels.ts";
import { formatCount } from "../run/format.ts";
import type { ReplicaRole } from "./health.ts";
import { type Label, type OffsetScale, placeLabels, SMALL } from "./offset-scale.ts";
import type { LogState, OffsetRange, PartitionState, ReplicaState } from "./state.ts";
import {
  CHAR_WIDTH,
  classes,
  countLabel,
  describeRecord,
  fitting,
  localName,
  recordLabel,
  shortenNumbered,
} from "./text.ts";
import type { View } from "./view.ts";

/** A partition that is shown as logs. */
export interface Column {
  readonly partition: PartitionState;
  readonly scale: OffsetScale;
}

/** Only the latest aborted transactions are drawn; the earlier ones would be thinner than a pixel. */
const MAX_TRANSACTIONS = 30;

interface Props {
  readonly view: View;
  readonly column: Column;
  readonly replica: ReplicaState;
  readonly role: ReplicaRole;
}

export function LogBar({ view: { plan, parts }, column: { partition, scale }, replica, role }: Props) {
  const { log } = replica;
  const roles = parts.has("roles") ? roleTexts(partition, replica, role) : ["", "", ""];
  const star = parts.has("roles") && partition.leader === replica.broker ? "★ " : "";
  const hasEnd = log !== undefined && parts.has("offsets");
  const end = hasEnd && label("picture.log.end", { offset: formatCount(log.end) });
  const unflushed = parts.has("disk") && log?.flushed !== undefined ? { first: log.flushed, next: log.end } : undefined;
  const warning = warningOf(log, unflushed);
  const facts = [warning && end && `${warning} · ${end}`, warning, end, hasEnd && formatCount(log.end)];

  const room = scale.width / SMALL - CHAR_WIDTH * star.length - 1;
  const fact = fitting(room - CHAR_WIDTH * roles[1].length, ...facts.flatMap((text) => text || []));
  const description = [localName(partition.name, partition.cluster), roles[0], warning, end].filter(Boolean).join(", ");
  const isBad = role === "out" || role === "away" || replica.staleLeader;
  return (
    <div class="cv-bar" role="img" aria-label={description} title={description}>
      <div class="cv-caption">
        <span class={classes("cv-role", isBad && "bad")}>
          {plan.compact ? roles[2] : star + fitting(room - CHAR_WIDTH * fact.length, ...roles)}
        </span>
        {!plan.compact && <span class={classes(!!warning && fact.startsWith(warning) && "bad")}>{fact}</span>}
      </div>
      <div class="cv-log">
        {[
          ...(log === undefined ? [] : contentsOf(partition, scale, log)),
          unflushed && bar(scale, unflushed, "cv-unflushed"),
          line(scale, partition.lastStableOffset, "cv-stable"),
          parts.has("high_watermark") && line(scale, partition.highWatermark, "cv-watermark"),
        ]}
      </div>
    </div>
  );
}

function warningOf(log: LogState | undefined, unflushed: OffsetRange | undefined): string | undefined {
  if (log?.truncated !== undefined) {
    const { first, next, byDisk } = log.truncated;
    return countLabel(byDisk ? "picture.log.lost_on_disk" : "picture.log.truncated", next - first);
  }
  const count = unflushed === undefined ? 0 : unflushed.next - unflushed.first;
  return count > 0 ? countLabel("picture.log.unflushed", count) : undefined;
}

/** Returns a long, a short and a very short text. */
function roleTexts({ leader, epoch = 0 }: PartitionState, replica: ReplicaState, role: ReplicaRole): string[] {
  const texts = (...keys: LabelKey[]) => keys.map((key) => label(key, { epoch: String(epoch) }));
  if (replica.staleLeader)
    return texts("picture.role.old_leader_long", "picture.role.old_leader", "picture.role.old_leader_short");
  if (role === "leader") return texts("picture.role.leader_long", "picture.role.leader", "picture.role.leader");
  if (role === "in-sync") return texts("picture.role.in_sync", "picture.role.in_sync", "picture.role.in_sync");
  if (role === "out")
    return texts("picture.role.out_of_sync_long", "picture.role.out_of_sync_short", "picture.role.out_of_sync_short");
  return leader === replica.broker
    ? texts("picture.role.still_leader_long", "picture.role.still_leader", "picture.role.leader")
    : texts("picture.role.still_in_isr_long", "picture.role.still_in_isr", "picture.role.still_in_isr_short");
}

function contentsOf(partition: PartitionState, scale: OffsetScale, log: LogState) {
  const { stops, firstCell } = scale;
  const history = mergedStretches(
    stops.slice(1).map((next, index) => ({ first: stops[index], next })),
    (offset) => kindAt(partition, log, offset),
    log,
  );
  const cells = Array.from({ length: Math.max(0, log.end - firstCell) }, (_, index) => firstCell + index);
  // A stretch that continues in the cells is counted with them.
  const lengthOf = ({ first, next, kind }: Stretch) => {
    const end = next < firstCell ? next : (cells.find((offset) => kindAt(partition, log, offset) !== kind) ?? log.end);
    return end - first;
  };
  const aborted = (partition.transactions ?? []).filter(({ state, first }) => state === "aborted" && first < firstCell);
  const epochs = (log.epochs ?? []).filter(({ first }) => first > log.start).slice(-8);
  return [
    ...history.map((stretch, index) => {
      const room = (scale.x(stretch.next) - scale.x(stretch.first)) / SMALL - 0.4;
      const text = fitting(room, ...stretchTexts(stretch, lengthOf(stretch), log));
      return bar(scale, stretch, `cv-stretch ${stretch.kind}`, `stretch ${index}`, text);
    }),
    ...aborted.slice(-MAX_TRANSACTIONS).map(({ first, next }, index) => {
      const range = { first: Math.max(first, log.start), next: Math.min(next, firstCell, log.end) };
      return bar(scale, range, "cv-aborted cv-underline", `aborted ${index}`);
    }),
    cellsOf(partition, scale, log, cells),
    ...epochs.map(({ first }, index) => line(scale, first, "cv-epoch", `epoch ${index}`)),
  ];
}

/** The cells share their box equally, and get a title when they are pointed at: both save work in a seek. */
function cellsOf(partition: PartitionState, scale: OffsetScale, log: LogState, offsets: readonly number[]) {
  const { firstCell } = scale;
  const chars = Math.round((scale.x(firstCell + 1) - scale.x(firstCell) - 0.5) / (CHAR_WIDTH * SMALL));
  const uncompacted = { ...log, compacted: undefined };
  const recordAt = (offset: number) => (offset < log.start ? undefined : log.recordAt?.(offset));
  const describe = ({ currentTarget, target }: MouseEvent) => {
    const index = [...(currentTarget as Element).children].indexOf(target as Element);
    if (index >= 0) (currentTarget as HTMLElement).title = describeRecord(offsets[index], recordAt(offsets[index]));
  };
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the tab Data has the records for keyboard users
    <span
      key="cells"
      class="cv-cells"
      style={placeOf(scale, { first: firstCell, next: firstCell + offsets.length })}
      onMouseMove={describe}
    >
      {offsets.map((offset, index) => {
        const record = recordAt(offset);
        const isAborted = inTransaction(partition, offset) === "aborted";
        const kind = record?.removed ? "cv-gone" : kindAt(partition, uncompacted, offset);
        return (
          <span key={index} class={classes("cv-cell", kind, isAborted && "cv-aborted", record?.marker && "cv-marker")}>
            {record === undefined ? "" : shortenNumbered(recordLabel(record), chars)}
          </span>
        );
      })}
    </span>
  );
}

interface Stretch extends OffsetRange {
  readonly kind: string;
}

/** Returns the stretches that a log has, joined where only another replica has a notable offset. */
function mergedStretches(ranges: readonly OffsetRange[], kindOf: (offset: number) => string, log: LogState): Stretch[] {
  const stretches: Stretch[] = [];
  for (const { first, next } of ranges.filter(({ first }) => first < log.end)) {
    const [kind, before] = [kindOf(first), stretches.at(-1)];
    const continues =
      before?.kind === kind && (kind !== "cv-kept" || epochAt(log, first) === epochAt(log, before.first));
    if (continues) stretches[stretches.length - 1] = { ...before, next };
    else stretches.push({ first, next, kind });
  }
  return stretches;
}

function epochAt({ epochs }: LogState, offset: number): number | undefined {
  return epochs?.find(({ first, next }) => first <= offset && offset < next)?.epoch;
}

function inTransaction({ transactions }: PartitionState, offset: number) {
  return transactions?.findLast(({ first, next }) => first <= offset && offset < next)?.state;
}

function kindAt(partition: PartitionState, log: LogState, offset: number): string {
  if (offset < log.start) return "cv-gone";
  if (offset < (log.compacted?.next ?? 0)) return "cv-compacted";
  // No follower truncates to the log of a leader that went down and lost records, so that is no reference.
  const { watermarkBeforeLoss } = partition;
  if (watermarkBeforeLoss !== undefined) return offset < watermarkBeforeLoss ? "cv-kept" : "cv-pending";
  const leader = partition.replicas.find(({ broker }) => broker === partition.leader)?.log;
  const differs =
    leader?.epochs && log.epochs && offset >= leader.start && epochAt(leader, offset) !== epochAt(log, offset);
  if (differs) return "cv-differs";
  if (offset >= (partition.highWatermark ?? log.end)) return "cv-pending";
  return offset >= (partition.lastStableOffset ?? log.end) ? "cv-open" : "cv-kept";
}

/** `length` includes the cells in which the stretch continues. A bare number stands beside them, and does not. */
export function stretchTexts({ first, next, kind }: Stretch, length: number, log: LogState): string[] {
  const own = formatCount(next - first);
  const texts = (count: string, ...keys: LabelKey[]) => keys.map((key) => label(key, { count }));
  if (kind === "cv-gone") return texts(formatCount(length), "picture.bar.deleted", "picture.bar.deleted_short");
  if (kind === "cv-compacted") {
    const { next = 0, kept = 0 } = log.compacted ?? {};
    const count = formatCount(next - log.start - kept);
    const longest = kept > 0 ? "picture.bar.compacted_and_kept" : "picture.bar.compacted_long";
    return [
      label(longest, { count, kept: formatCount(kept) }),
      ...texts(count, "picture.bar.compacted", "picture.bar.compacted_short"),
    ];
  }
  if (kind === "cv-differs") {
    // The cells may belong to the count, which a reader cannot see. So the text says so, or leaves them out.
    const cells = length - (next - first);
    const sum = cells > 0 ? `${own} + ${formatCount(cells)}` : own;
    return [...texts(sum, "picture.bar.differs_long", "picture.bar.differs", "picture.bar.differs_short"), own];
  }
  if (kind === "cv-pending")
    return [...texts(formatCount(length), "picture.bar.pending", "picture.bar.pending_short"), `+${own}`];
  if (kind === "cv-open")
    return [...texts(formatCount(length), "picture.bar.open_long", "picture.bar.open", "picture.bar.open_short"), own];

  const offsets = next - first === 1 ? formatCount(first) : `${formatCount(first)}–${formatCount(next - 1)}`;
  const epoch = epochAt(log, first);
  if (epoch === undefined) return [label("picture.bar.offsets", { offsets }), offsets];
  const values = { offsets, epoch: String(epoch) };
  const hasSeveral = (log.epochs?.length ?? 0) > 1;
  return [
    label("picture.bar.epoch_long", values),
    label("picture.bar.epoch", values),
    hasSeveral ? label("picture.bar.epoch_short", values) : offsets,
  ];
}

function percent(scale: OffsetScale, em: number): string {
  return `${((100 * em) / scale.width).toFixed(2)}%`;
}

/** The style is an object: if only `left` and `width` are set, the browser does not match the element's rules again. */
function placeOf(scale: OffsetScale, { first, next }: OffsetRange) {
  const left = scale.x(first);
  return { left: percent(scale, left), width: percent(scale, scale.x(next) - left) };
}

export function bar(scale: OffsetScale, range: OffsetRange, kind: string, key = kind, text?: string) {
  return range.next <= range.first ? null : (
    <span key={key} class={kind} style={placeOf(scale, range)}>
      {text}
    </span>
  );
}

export function line(scale: OffsetScale, offset: number | undefined, kind: string, key = kind) {
  return offset === undefined ? null : (
    <i key={key} class={kind} data-offset={offset} style={{ left: percent(scale, scale.x(offset)) }} />
  );
}

export function labelRow(scale: OffsetScale, labels: readonly Label[]) {
  return (
    <div class="cv-labels">
      {placeLabels(labels, scale.width).map(({ kind, left, text }) => (
        <span key={kind} class={kind} style={{ left: percent(scale, left) }}>
          {text}
        </span>
      ))}
    </div>
  );
}

/** Names the lines that cross the logs above it. Beneath letters, the first column does so for all. */
export function Axis({
  view: { parts },
  column: { partition, scale },
  isFirst,
}: {
  view: View;
  column: Column;
  isFirst: boolean;
}) {
  const { lastStableOffset, replicas, leader } = partition;
  const watermark = parts.has("high_watermark") ? partition.highWatermark : undefined;
  if (partition.room !== undefined) {
    if (watermark === undefined || leader === null) return <div />;
    return (
      <div class="cv-labels">
        {isFirst && line(scale, watermark, "cv-watermark")}
        {isFirst && (
          <b class="cv-watermark-name" style={{ left: percent(scale, scale.x(watermark)) }} aria-hidden="true">
            {label("picture.high_watermark")}
          </b>
        )}
        <span class="visually-hidden">{`${partition.name}, ${label("picture.axis.high_watermark", { offset: watermark })}`}</span>
      </div>
    );
  }

  const start = replicas.find(({ broker }) => broker === leader)?.log?.start || undefined;
  const mark = (offset: number | undefined, kind: string, ...keys: LabelKey[]) =>
    offset === undefined
      ? []
      : [{ x: scale.x(offset), kind, texts: keys.map((key) => label(key, { offset: formatCount(offset) })) }];
  return labelRow(scale, [
    ...mark(
      watermark,
      "strong",
      "picture.axis.high_watermark",
      "picture.axis.high_watermark",
      "picture.axis.high_watermark_short",
    ),
    ...mark(
      lastStableOffset,
      "bad strong",
      "picture.axis.last_stable_long",
      "picture.axis.last_stable",
      "picture.axis.last_stable_short",
    ),
    ...mark(start, "soft", "picture.axis.log_start", "picture.axis.log_start_short"),
  ]);
}
