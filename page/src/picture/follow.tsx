/** Overlay for a followed message: marks each broker's row while its log contains the message. */

import { rowGeometry } from "../panels/isr.tsx";
import { presenceInLog } from "../run/logs.ts";
import { NEVER } from "../run/messages.ts";
import { brokerRows } from "../run/replica-state.ts";
import type { Run } from "../run/run.ts";
import type { Subject } from "../run/subject.ts";
import { epochOf } from "../run/trace.ts";
import { followedMessage } from "../view/state.ts";
import type { Layout } from "./layout.ts";
import { Cross } from "./ribbon.tsx";

interface Props {
  readonly run: Run;
  readonly subject: Subject;
  readonly layout: Layout;
}

export function Follow({ run, subject, layout }: Props) {
  const index = followedMessage.value;
  if (index === null || subject.kind !== "isr" || run.messages.partition[index] !== subject.partition) return null;
  const { em } = layout;
  const partition = run.partitions[subject.partition];
  const { head, row } = rowGeometry(partition, layout);
  const offset = run.messages.offset[index];
  const epoch = epochOf(run, index);
  const acked = run.messages.acked[index];
  return (
    <g>
      {brokerRows(run, partition, layout.compared).map((broker, order) => {
        const log = run.logs.find((log) => log.broker === broker && log.partition === partition.index);
        const y = head + (order + 0.5) * row;
        return (log === undefined || epoch === null ? [] : presenceInLog(log, offset, epoch)).map(({ from, to }) => (
          <g key={`${broker} ${from}`}>
            <path
              class="follow"
              d={`M${layout.x(from)} ${y}H${to === null ? layout.x1 : layout.x(to)}`}
              stroke-width={em * 0.8}
            />
            <circle class="follow-dot" cx={layout.x(from)} cy={y} r={em * 0.6} />
            {to !== null && <Cross x={layout.x(to)} y={y} size={em * 0.6} />}
          </g>
        ));
      })}
      {acked !== NEVER && (
        <path
          class="mark"
          d={`M${layout.x(acked)} ${head}v${row * partition.brokers.length}`}
          stroke-width={em / 6}
          stroke-dasharray="4 4"
        />
      )}
    </g>
  );
}
