/** Overlay for a followed message: marks each broker's row while its log contains the message. */

import { presenceInLog } from "../run/logs.ts";
import { NEVER } from "../run/messages.ts";
import { brokerRows } from "../run/run.ts";
import { epochOf } from "../run/trace.ts";
import { covered, run as currentRun, followedMessage, time } from "../view/state.ts";
import { Cross } from "./marks.tsx";
import type { RibbonProps } from "./ribbon.tsx";

export function Follow({ run, partition, layout, top, row }: RibbonProps) {
  const index = followedMessage.value;
  if (index === null || run !== currentRun.value || run.messages.partition[index] !== partition.index) return null;
  const { em, x } = layout;
  const epoch = epochOf(run, index);
  const acked = run.messages.acked[index];
  const until = covered.value ? time.value : run.end;
  return (
    <g>
      {brokerRows(partition).map((broker, order) => {
        const log = run.logs.find((log) => log.broker === broker && log.partition === partition.index);
        const y = top + (order + 0.5) * row;
        const periods =
          log === undefined || epoch === null ? [] : presenceInLog(log, run.messages.offset[index], epoch);
        return periods
          .filter(({ from }) => from <= until)
          .map(({ from, to }) => (
            <g key={`${broker} ${from}`}>
              <path class="follow" d={`M${x(from)} ${y}H${x(Math.min(until, to ?? until))}`} stroke-width={em * 0.4} />
              <circle class="follow-dot" cx={x(from)} cy={y} r={em * 0.45} />
              {to !== null && to <= until && <Cross x={x(to)} y={y} size={em * 0.45} />}
            </g>
          ));
      })}
      {acked !== NEVER && acked <= until && (
        <path
          class="mark"
          d={`M${x(acked)} ${top}v${row * partition.brokers.length}`}
          stroke-width={em / 7}
          stroke-dasharray="4 4"
        />
      )}
    </g>
  );
}
