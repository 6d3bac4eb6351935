/** Panel that shows a consumer group's partition assignment over time. */

import type { Layout } from "../picture/layout.ts";
import { Owners } from "../picture/owners.tsx";
import { statusAt } from "../run/replica-state.ts";
import type { Group, Run } from "../run/run.ts";
import { spanAt } from "../run/spans.ts";
import { ownerSpans } from "../run/subject.ts";
import { time } from "../view/state.ts";
import { Name, type Panel, State } from "./panel.tsx";

export function ownersPanel(run: Run, group: Group, layout: Layout): Panel {
  const { em } = layout;
  const compact = group.partitions.length > 4;
  const row = Math.round(em * (compact ? 2.4 : 3.6));
  const head = Math.round(em);
  const middle = (index: number) => head + (index + 0.5) * row;
  return {
    key: "owners",
    height: head + row * group.partitions.length + em * 0.4,
    drawing: (
      <>
        {group.partitions.map((partition, index) => {
          const { name, number } = run.partitions[partition];
          return (
            <Name key={partition} layout={layout} y={middle(index) + em * 0.4} text={name} short={String(number)} />
          );
        })}
        <Owners run={run} group={group} layout={layout} top={head} row={row} />
      </>
    ),
    states: (
      <>
        {group.partitions.map((partition, index) => (
          <Reader
            key={partition}
            run={run}
            group={group}
            partition={partition}
            layout={layout}
            y={middle(index) + em * (compact ? 0.45 : -0.2)}
            compact={compact}
          />
        ))}
      </>
    ),
  };
}

interface Props {
  readonly run: Run;
  readonly group: Group;
  readonly partition: number;
  readonly layout: Layout;
  readonly y: number;
  /** True if the row has no space for a second line. */
  readonly compact: boolean;
}

function Reader({ run, group, partition, layout, y, compact }: Props) {
  const { owner, reads, idle } = spanAt(ownerSpans(run, group.name, partition), time.value).value;
  if (reads) return <State layout={layout} y={y} state={owner ?? ""} bad={false} detail={compact ? "" : "reads it"} />;
  const client = run.clients.find(({ name }) => name === owner);
  const detail = owner === null ? "has it" : `${owner} is ${statusAt(client, time.value)}`;
  return <State layout={layout} y={y} state="nobody" bad={idle} detail={compact ? "" : detail} />;
}
