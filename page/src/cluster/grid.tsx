/** Many partitions at once: a column for each, the affected ones first, and a mark for each replica. */

import { type LabelKey, label } from "../labels.ts";
import { formatCount } from "../run/format.ts";
import { type Brokers, byHealth, type ReplicaRole, roleOf } from "./health.ts";
import { SMALL } from "./offset-scale.ts";
import type { NodeState, PartitionState } from "./state.ts";
import { countLabel, fitting, localName } from "./text.ts";

/** The narrowest and the widest column, in em. */
const [MIN_COLUMN, MAX_COLUMN] = [0.07, 1.2];

/** The height of each role's mark, in the units of the drawing. It tells the roles apart without colour. */
const HEIGHTS = { leader: 12, "in-sync": 8, away: 12, out: 4 };

/** In the order of `HEALTHS`. */
const TROUBLES: readonly LabelKey[] = [
  "picture.grid.offline",
  "picture.grid.below_min_isr",
  "picture.grid.under_replicated",
  "picture.grid.replica_down",
];

export interface Grid {
  readonly width: number;
  /** The number of columns that the width is divided into. */
  readonly columns: number;
  readonly shown: readonly PartitionState[];
  readonly all: readonly PartitionState[];
  /** How many partitions have each kind of trouble, the worst first. */
  readonly troubles: readonly string[];
  readonly affected: number;
  /** The columns of the partitions that are shown as logs. */
  readonly detailed: readonly number[];
}

export function gridOf(
  all: readonly PartitionState[],
  detailed: readonly PartitionState[],
  brokers: Brokers,
  width: number,
): Grid {
  const groups = byHealth(all, brokers);
  const shown = groups[0].concat(...groups.slice(1)).slice(0, Math.floor(width / MIN_COLUMN));
  const counts = groups.slice(0, -1).map(({ length }) => length);
  return {
    width,
    columns: Math.max(shown.length, width / MAX_COLUMN),
    shown,
    all,
    troubles: counts.flatMap((count, index) => (count > 0 ? countLabel(TROUBLES[index], count) : [])),
    affected: counts.reduce((sum, count) => sum + count, 0),
    detailed: detailed.map((partition) => shown.indexOf(partition)).filter((column) => column >= 0),
  };
}

export function GridHeading({ grid: { all, affected, width } }: { grid: Grid }) {
  const keys: LabelKey[] =
    affected === 0
      ? ["picture.grid.healthy_long", "picture.grid.healthy", "picture.grid.healthy_short"]
      : ["picture.grid.affected_long", "picture.grid.affected", "picture.grid.affected_short"];
  const texts = keys.map((key) => label(key, { count: formatCount(affected), total: formatCount(all.length) }));
  return (
    <div class="cv-heading-text">
      <div>
        <span class={affected > 0 ? "bad strong" : "soft"}>{fitting(width, ...texts)}</span>
      </div>
    </div>
  );
}

export function GridFooter({ grid: { all, shown, troubles, width } }: { grid: Grid }) {
  const hidden = all.length > shown.length ? [countLabel("picture.grid.not_drawn", all.length - shown.length)] : [];
  const full = [...troubles, ...hidden].join(", ");
  return (
    <div class="cv-labels cv-grid-footer" title={full}>
      <span class="soft">
        {fitting(
          width / SMALL,
          full,
          ...hidden,
          ...troubles,
          hidden.length > 0 ? countLabel("picture.grid.first", shown.length) : "",
        )}
      </span>
    </div>
  );
}

interface DrawingProps {
  readonly grid: Grid;
  readonly brokers: Brokers;
  /** The brokers whose rows the drawing covers. */
  readonly rows: readonly NodeState[];
  readonly compact: boolean;
  readonly onFocus?: (partition: string) => void;
}

/** Draws the marks of several brokers across their rows. A drawing for each row would take a third of a seek. */
export function GridDrawing({ grid, brokers, rows, compact, onFocus }: DrawingProps) {
  const pitch = compact ? 18 : 26;
  const height = rows.length * pitch;
  const { paths, description } = marksOf(grid, brokers, rows, pitch);
  const partitionAt = (event: MouseEvent) => {
    const { left, width } = (event.currentTarget as Element).getBoundingClientRect();
    return grid.shown[Math.floor(((event.clientX - left) / width) * grid.columns)];
  };
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: the list in the heading chooses a partition by keyboard
    <div
      class="cv-grid"
      role="img"
      aria-label={description}
      onClick={(event) => {
        const partition = partitionAt(event);
        if (partition !== undefined) onFocus?.(partition.name);
      }}
      onMouseMove={(event) => {
        const partition = partitionAt(event);
        event.currentTarget.title = partition === undefined ? "" : localName(partition.name, partition.cluster);
      }}
    >
      <svg viewBox={`-0.5 0 ${grid.columns} ${height}`} preserveAspectRatio="none" aria-hidden="true">
        <path class="cv-detailed" d={grid.detailed.map((column) => `M${column} 0v${height}`).join("")} />
        <path class="cv-leader" d={paths.leader} />
        <path class="cv-in-sync" d={paths["in-sync"]} />
        <path class="cv-trouble" d={paths.away + paths.out} />
        <path class="cv-leader cv-unaffected" d={paths.paleLeader} />
        <path class="cv-in-sync cv-unaffected" d={paths.paleInSync} />
      </svg>
    </div>
  );
}

/** Returns a vertical line for each replica, and their numbers in words. */
function marksOf({ shown, affected }: Grid, brokers: Brokers, nodes: readonly NodeState[], pitch: number) {
  const rows = new Map(
    nodes.map(({ id, name }, row) => {
      const line = (role: ReplicaRole) => ` ${(row + 0.5) * pitch - HEIGHTS[role] / 2}v${HEIGHTS[role]}`;
      const lines = { leader: line("leader"), "in-sync": line("in-sync"), away: line("away"), out: line("out") };
      return [id, { name, lines, counts: { leader: 0, "in-sync": 0, away: 0, out: 0 } }];
    }),
  );
  const paths = { leader: "", "in-sync": "", away: "", out: "", paleLeader: "", paleInSync: "" };
  shown.forEach((partition, column) => {
    const move = `M${column}`;
    for (const replica of partition.replicas) {
      const row = rows.get(replica.broker);
      if (row === undefined) continue;
      const role = roleOf(partition, replica, brokers);
      row.counts[role]++;
      const isPale = affected > 0 && column >= affected;
      paths[!isPale ? role : role === "leader" ? "paleLeader" : "paleInSync"] += move + row.lines[role];
    }
  });
  const lines = [...rows.values()].map(({ name, counts: { leader, "in-sync": follows, out, away } }) =>
    label("picture.grid.broker", { name, leads: leader, follows, out, away }),
  );
  return { paths, description: label("picture.grid", { brokers: lines.join("; ") }) };
}
