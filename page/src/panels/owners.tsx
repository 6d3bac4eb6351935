/** Panel that shows a consumer group's partition assignment over time. */

import { type Layout, rowHeight } from "../picture/layout.ts";
import { OwnerLabels, type OwnerRow, Owners, ownerRows } from "../picture/owners.tsx";
import { formatCount, pluralize } from "../run/format.ts";
import type { Group, Run } from "../run/run.ts";
import { statusAt } from "../run/run.ts";
import { spanAt } from "../run/spans.ts";
import { time } from "../view/state.ts";
import { Name, type Panel, State } from "./panel.tsx";

export function ownersPanel(run: Run, group: Group, layout: Layout): Panel {
  const { em } = layout;
  const limit = layout.compared === null ? 6 : 3;
  const all = ownerRows(run, group, limit);
  const rows = all.slice(0, limit);
  const omitted = all.slice(limit).reduce((sum, { partitions }) => sum + partitions.length, 0);
  const row = rowHeight(layout, rows.length, 7);
  const middle = (index: number) => (index + 0.5) * row;
  const props = { run, group, rows, layout, row };
  return {
    key: "owners",
    height: row * rows.length + em * (omitted > 0 ? 1.4 : 0.3),
    drawing: (
      <>
        {rows.map(({ partitions }, index) => {
          const { name, number } = run.partitions[partitions[0]];
          const count = formatCount(partitions.length);
          const [text, short] = partitions.length === 1 ? [name, String(number)] : [`${count} partitions`, `${count}×`];
          return (
            <Name key={name} layout={layout} y={middle(index)} text={text} short={layout.narrow ? short : undefined} />
          );
        })}
        <Owners {...props} />
      </>
    ),
    labels: (
      <>
        <OwnerLabels {...props} />
        {omitted > 0 && (
          <text class="soft halo" x={0} y={row * rows.length + em} font-size={em * 0.88}>
            and {pluralize(omitted, "more partition")}, listed in the tab Data
          </text>
        )}
      </>
    ),
    states: (
      <>
        {rows.map((owners, index) => (
          <Reader key={owners.partitions[0]} run={run} owners={owners} layout={layout} y={middle(index)} />
        ))}
      </>
    ),
  };
}

function Reader({ run, owners, layout, y }: { run: Run; owners: OwnerRow; layout: Layout; y: number }) {
  const { owner, reads, idle } = spanAt(owners.spans, time.value).value;
  if (reads) return <State layout={layout} y={y} state={owner ?? ""} bad={false} detail="reads" />;
  const status = statusAt(
    run.clients.find(({ name }) => name === owner),
    time.value,
  );
  const details = owner === null ? { detail: "reads" } : { detail: `${owner} is ${status}`, shortDetail: "reads" };
  return <State layout={layout} y={y} state="nobody" bad={idle} {...details} />;
}
