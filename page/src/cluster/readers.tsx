/** The rows of consumers and groups, on the offset axes of the logs above them. */

import { formatCount, pluralize } from "../run/format.ts";
import { Actor } from "./actor.tsx";
import type { ReaderRow } from "./blocks.ts";
import type { Grid } from "./grid.tsx";
import { bar, type Column, labelRow, line } from "./log-bar.tsx";
import type { Label } from "./offset-scale.ts";
import type { ConsumerState } from "./state.ts";
import { classes, fitting, localName, STATUS_TEXT, shorten } from "./text.ts";
import { portOf } from "./wires.tsx";

interface Props {
  readonly row: ReaderRow;
  readonly columns: readonly Column[];
  readonly grid?: Grid;
  readonly isCutOff: boolean;
}

export function Reader({ row, columns, grid, isCutOff }: Props) {
  const { consumer, group } = row;
  return (
    <div
      class={classes("cv-row cv-reader", consumer && `cv-${consumer.status}`, isCutOff && "cv-cut-off")}
      data-port={consumer && portOf(consumer.name)}
    >
      {consumer === undefined ? (
        <div class="cv-actor cv-name">
          <span>{localName(group?.name ?? "", group?.cluster)}</span>{" "}
          <small>{group?.committed.length ? "has committed" : "no commit seen"}</small>
        </div>
      ) : (
        <ConsumerName consumer={consumer} isCutOff={isCutOff} columns={columns} />
      )}
      {columns.map((column, index) => (
        <Progress key={index} row={row} {...column} />
      ))}
      {grid !== undefined && consumer !== undefined && consumer.positions.length > 0 && (
        <small class="soft">
          {fitting(
            grid.width,
            `reads ${pluralize(consumer.positions.length, "partition")}`,
            `reads ${consumer.positions.length}`,
          )}
        </small>
      )}
    </div>
  );
}

function ConsumerName({
  consumer,
  isCutOff,
  columns,
}: { consumer: ConsumerState } & Pick<Props, "isCutOff" | "columns">) {
  const { name, status, isolation, positions, readsFrom, error, received } = consumer;
  const hasTransactions = columns.some(({ partition }) => partition.transactions?.length);
  const source = readsFrom && `from ${shorten(localName(readsFrom, consumer.cluster), 11)}`;
  const alarm =
    (status !== "stopped" && STATUS_TEXT[status]) || (error && "✕ failed") || (isCutOff && !source && "link cut");
  const notes = [
    STATUS_TEXT[status],
    source,
    positions.length === 0 && "no partition",
    (hasTransactions || isolation === "read_committed") && isolation,
    received !== undefined && `${formatCount(received)} read`,
  ];
  const about = [
    "consumer",
    status,
    error,
    isCutOff && "link cut",
    consumer.group && `group ${consumer.group}`,
    isolation,
    source,
  ];
  return (
    <Actor name={name} class="cv-name" about={about}>
      <b>{name}</b> <small class={classes(!!alarm && "bad strong")}>{alarm || notes.find(Boolean)}</small>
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
    const [at, lag] = [formatCount(offset), formatCount(behind)];
    let texts = [`at ${at}`, `at ${at}`, `▲${at}`];
    if (behind > 0) texts = [`at ${at}, ${lag} behind`, `${at}, ${lag} behind`, `▲${at}`];
    // A new leader begins with the high watermark that it knew as a follower, which may be lower.
    if (offset > (partition.highWatermark ?? offset) && offset <= (partition.highestWatermark ?? 0)) {
      texts = [
        `at ${at}, read before the high watermark fell back`,
        `at ${at}: HW fell back`,
        `${at}: HW fell`,
        `▲${at}`,
      ];
    }
    labels.push({ x: scale.x(offset), kind: "strong", texts });
  } else if (position !== undefined) {
    labels.push({ x: 0, kind: "soft", texts: ["assigned"] });
  }
  if (committed !== undefined) {
    const at = formatCount(committed);
    labels.push({ x: scale.x(committed) - 0.01, kind: "cv-commit-text", texts: [`committed ${at}`, `◆${at}`] });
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
