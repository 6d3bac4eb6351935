/** The rows of consumers and groups, on the offset axes of the logs above them. */

import { type LabelKey, label } from "../labels.ts";
import { formatCount } from "../run/format.ts";
import { Actor } from "./actor.tsx";
import type { ReaderRow } from "./blocks.ts";
import type { Grid } from "./grid.tsx";
import { bar, type Column, labelRow, line } from "./log-bar.tsx";
import type { Label } from "./offset-scale.ts";
import type { ConsumerState, GroupState } from "./state.ts";
import { classes, countLabel, fitting, localName, shorten, statusText, statusWord } from "./text.ts";
import { Timer, timerOf } from "./timer.tsx";
import type { View } from "./view.ts";
import { portOf } from "./wires.tsx";

interface Props {
  readonly row: ReaderRow;
  readonly columns: readonly Column[];
  readonly grid?: Grid;
  readonly view: View;
}

export function Reader({ row, columns, grid, view }: Props) {
  const { consumer, group } = row;
  if (view.state.hasLetters && group !== undefined) return <Bookmarks {...{ view, group, columns }} />;

  const isCutOff = view.cutOff.has(consumer?.name ?? "");
  return (
    <div
      class={classes("cv-row cv-reader", consumer && `cv-${consumer.status}`, isCutOff && "cv-cut-off")}
      data-port={consumer && portOf(consumer.name)}
    >
      {consumer === undefined ? (
        <div class="cv-actor cv-name">
          <span>{localName(group?.name ?? "", group?.cluster)}</span>{" "}
          <small>{label(group?.committed.length ? "picture.group.has_committed" : "picture.group.no_commit")}</small>
        </div>
      ) : (
        <ConsumerName consumer={consumer} view={view} columns={columns} />
      )}
      {columns.map((column, index) => (
        <Progress key={index} row={row} {...column} />
      ))}
      {grid !== undefined && consumer !== undefined && consumer.positions.length > 0 && (
        <small class="soft">
          {fitting(
            grid.width,
            countLabel("picture.consumer.reads", consumer.positions.length),
            countLabel("picture.consumer.reads_short", consumer.positions.length),
          )}
        </small>
      )}
    </div>
  );
}

/** A group's committed offsets beneath letters, which can be counted, so that only the lag needs a number. */
function Bookmarks({ view, group, columns }: Pick<Props, "view" | "columns"> & { group: GroupState }) {
  const { isSole, beside } = view.plan;
  const name = shorten(group.name, 20);
  const markOf = ({ partition, scale }: Column) => {
    const offset = group.committed.find((commit) => commit.partition === partition.name)?.offset;
    if (offset === undefined) return null;
    const lag = Math.max(0, (partition.highWatermark ?? 0) - offset);
    const x = Math.min(scale.width, scale.x(offset));
    const spaceBefore = x + (isSole ? view.plan.sizes.name / 2 : 0);
    return (
      <div
        class="cv-bookmark"
        data-partition={partition.name}
        data-offset={offset}
        data-flipped={spaceBefore > scale.width - x}
        style={{ left: `${x}em` }}
      >
        <i class="cv-position" />
        <small>
          {isSole && label("picture.group.continues_here", { group: name })}
          {lag > 0 && <b class="bad">{`${isSole ? ", " : ""}${label("picture.group.lag", { lag })}`}</b>}
        </small>
        <span class="visually-hidden">{`${partition.name}, ${label("picture.group.committed", { offset })}`}</span>
      </div>
    );
  };
  return (
    <div class="cv-row cv-reader cv-bookmarks" data-group={group.name}>
      <small>{!isSole && (beside ? label("picture.group.continues", { group: name }) : name)}</small>
      {columns.map((column, index) => (
        <div key={index} class="cv-labels">
          {markOf(column)}
        </div>
      ))}
    </div>
  );
}

function ConsumerName({ consumer, view, columns }: { consumer: ConsumerState } & Pick<Props, "view" | "columns">) {
  const cut = view.cutOff.has(consumer.name) && label("picture.link.is_cut");
  const { name, status, isolation, positions, readsFrom, error, received } = consumer;
  const hasTransactions = columns.some(({ partition }) => partition.transactions?.length);
  const source =
    readsFrom && label("picture.consumer.source", { broker: shorten(localName(readsFrom, consumer.cluster), 11) });
  const alarm =
    (status !== "stopped" && statusText(status)) || (error && label("picture.consumer.failed")) || (!source && cut);
  const notes = [
    statusText(status),
    source,
    positions.length === 0 && label("picture.consumer.no_partition"),
    (hasTransactions || isolation === "read_committed") && isolation,
    received !== undefined && countLabel("picture.count.read", received),
  ];
  const about = [
    label("picture.consumer"),
    statusWord(status),
    error,
    cut,
    consumer.group && label("picture.consumer.group", { group: consumer.group }),
    isolation,
    source,
  ];
  return (
    <Actor view={view} name={name} class="cv-name" about={about}>
      <b data-place={name}>{name}</b>{" "}
      <small class={classes(!!alarm && "bad strong")}>
        {alarm || notes.find(Boolean)} <Timer view={view} timer={timerOf(view, name)} />
      </small>
    </Actor>
  );
}

function Progress({ row: { consumer, group }, partition, scale }: Column & { row: ReaderRow }) {
  const position = consumer?.positions.find((entry) => entry.partition === partition.name);
  const committed = group?.committed.find((entry) => entry.partition === partition.name)?.offset;
  if (position === undefined && committed === undefined) return <div />;
  const offset = position?.offset ?? undefined;
  const start = partition.replicas.find(({ broker }) => broker === partition.leader)?.log?.start ?? 0;
  const end = partition.highWatermark ?? 0;
  const behind = Math.max(0, end - Math.max(start, offset ?? end));
  const labels: Label[] = [];
  if (offset !== undefined) {
    const values = { offset: formatCount(offset), lag: formatCount(behind) };
    let keys: LabelKey[] = ["picture.position", "picture.position"];
    if (behind > 0) keys = ["picture.position.behind", "picture.position.behind_short"];
    // A new leader begins with the high watermark that it knew as a follower, which may be lower.
    if (offset > (partition.highWatermark ?? offset) && offset <= (partition.highestWatermark ?? 0)) {
      keys = ["picture.position.ahead_long", "picture.position.ahead", "picture.position.ahead_short"];
    }
    const texts = [...keys.map((key) => label(key, values)), `▲${values.offset}`];
    labels.push({ x: scale.x(offset), kind: "strong", texts });
  } else if (position !== undefined) {
    labels.push({ x: 0, kind: "soft", texts: [label("picture.position.assigned")] });
  }
  if (committed !== undefined) {
    const at = formatCount(committed);
    labels.push({
      x: scale.x(committed) - 0.01,
      kind: "cv-commit-text",
      texts: [label("picture.group.committed", { offset: at }), `◆${at}`],
    });
  }
  const description = `${localName(partition.name, partition.cluster)}: ${labels.map(({ texts }) => texts[0]).join(", ")}`;
  return (
    <div class="cv-progress" role="img" aria-label={description} title={description}>
      <div class="cv-track">
        {bar(scale, { first: 0, next: end }, "cv-rail")}
        {bar(scale, { first: Math.max(start, offset ?? end), next: end }, "cv-behind")}
        {line(scale, committed, "cv-commit")}
        {line(scale, offset, "cv-position")}
      </div>
      {labelRow(scale, labels)}
    </div>
  );
}
