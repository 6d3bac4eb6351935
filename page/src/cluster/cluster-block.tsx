/** One cluster: a row for each broker with a column for each partition, how far they are read, and the controllers. */

import { label } from "../labels.ts";
import { Actor } from "./actor.tsx";
import { rackTarget } from "./acts.ts";
import type { Block } from "./blocks.ts";
import { Broker } from "./broker.tsx";
import { Controllers } from "./controllers.tsx";
import { GridDrawing, GridFooter, GridHeading, gridOf } from "./grid.tsx";
import { Heading } from "./heading.tsx";
import { byHealth } from "./health.ts";
import { Axis, type Column } from "./log-bar.tsx";
import { letterScaleOf } from "./log-letters.tsx";
import { logEndOf, scaleOf } from "./offset-scale.ts";
import { columnsOf, hasRacks } from "./plan.ts";
import { Reader } from "./readers.tsx";
import type { PartitionState } from "./state.ts";
import { classes, withoutSharedStart } from "./text.ts";
import type { View } from "./view.ts";

/** The choice of the partition that is shown as logs even if not all fit. */
export interface Focus {
  /** In each cluster, the first of these that it has. */
  readonly names: readonly (string | undefined)[];
  /** True if the page around the drawing follows the choice. */
  readonly isShared: boolean;
  readonly choose: (partition: string) => void;
}

/** The characters that fit beside the brokers of a rack. */
const RACK_NAME_LENGTH = 5;

export function ClusterBlock({ view, block, focus }: { view: View; block: Block; focus?: Focus }) {
  const { plan } = view;
  const { sizes } = plan;
  const { cluster, partitions, brokers, racks } = block;
  const chosen = focus?.names.find((name) => partitions.some((partition) => partition.name === name));
  const widths = columnsOf(block, plan);
  const detailed = detailedPartitions(block, chosen, widths.logs);
  const columns = detailed.map((partition) => columnOf(partition, detailed, widths.log, view));
  const grid = widths.grid > 0 ? gridOf(partitions, detailed, brokers, widths.grid) : undefined;
  const onFocus = focus?.isShared || grid !== undefined ? focus?.choose : undefined;

  const rackNames = racks.flatMap(({ name }) => name ?? []);
  const template = [`${sizes.name}em`, ...columns.map(() => `${widths.log}em`), grid && `${widths.grid - sizes.gap}em`];
  const gridLeft = sizes.name + sizes.gap + columns.length * (widths.log + sizes.gap);
  return (
    <section
      class={classes("cv-block", hasRacks(block) && "cv-racked")}
      aria-label={cluster ?? label("picture.nodes")}
      style={`--columns:${template.join(" ")};--log:${widths.log}em;--grid-left:${gridLeft}em;--grid-width:${widths.grid - sizes.gap}em`}
    >
      <div class="cv-row cv-headings">
        <b class="cv-cluster">{cluster}</b>
        {columns.map((column, index) => (
          <Heading
            key={index}
            {...{ view, column, onFocus }}
            choices={index === 0 ? grid?.all : undefined}
            width={widths.log}
            isFocus={column.partition.name === chosen && columns.length > 1}
          />
        ))}
        {grid !== undefined && <GridHeading grid={grid} />}
        {partitions.length === 0 && <span class="soft">{label("picture.no_topics")}</span>}
      </div>
      {racks.map(({ name, brokers: nodes }) => (
        <div key={name} class="cv-rack" data-rack={name}>
          {nodes.map((node) => (
            <Broker key={node.name} {...{ view, node, block, columns }} />
          ))}
          {grid !== undefined && <GridDrawing {...{ grid, brokers, onFocus }} rows={nodes} compact={plan.compact} />}
          {name !== undefined && (
            <Actor view={view} name={rackTarget(name)} class="cv-rack-name" about={[]}>
              {(nodes.length > 1 || !plan.compact) && <small>{label("picture.rack")}</small>}{" "}
              <b>{withoutSharedStart(name, rackNames, RACK_NAME_LENGTH)}</b>
            </Actor>
          )}
        </div>
      ))}
      <div class="cv-row cv-axis">
        <span />
        {columns.map((column, index) => (
          <Axis key={index} view={view} column={column} isFirst={column === columns.find(hasLeader)} />
        ))}
        {grid !== undefined && <GridFooter grid={grid} />}
      </div>
      {block.readers.map((row) => (
        <Reader
          key={row.group === undefined ? row.consumer?.name : `group ${row.group.name}`}
          {...{ view, row, columns, grid }}
        />
      ))}
      <Controllers view={view} block={block} />
    </section>
  );
}

const hasLeader = ({ partition }: Column) => partition.leader !== null;

function columnOf(partition: PartitionState, shown: readonly PartitionState[], width: number, view: View): Column {
  if (partition.room !== undefined) return { partition, scale: letterScaleOf(partition, width, view) };
  const siblings = shown.filter(({ topic }) => topic === partition.topic);
  const inset = view.plan.compact ? view.plan.sizes.inset : 0;
  return { partition, scale: scaleOf(partition, width - inset, Math.max(...siblings.map(logEndOf))) };
}

/** Returns the partitions to show as logs: all if they fit, otherwise the chosen one and its neighbours. */
function detailedPartitions({ partitions, brokers, readers }: Block, focus: string | undefined, count: number) {
  if (partitions.length <= count) return partitions;
  const named = (name: string | undefined) => partitions.find((partition) => partition.name === name);
  const worst = () => byHealth(partitions, brokers).slice(0, -1).flat()[0];
  const read = () =>
    named(readers.map(({ consumer, group }) => group?.committed[0] ?? consumer?.positions[0]).find(Boolean)?.partition);
  // Among letters, the newest topic is the one that a student has just created.
  const lastTopic = partitions.findLast(({ room }) => room !== undefined)?.topic;
  const newest = partitions.find(({ topic }) => topic === lastTopic);
  const first = named(focus) ?? newest ?? worst() ?? read() ?? partitions[0];
  if (count === 1) return [first];
  const others = partitions.filter((partition) => partition !== first);
  const isSibling = ({ topic }: PartitionState) => topic === first.topic;
  return [first, ...others.filter(isSibling), ...others.filter((other) => !isSibling(other))].slice(0, count);
}
