/** The run's data as tables, for screen readers and for users of Kafka UI. */

import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { recordsOf } from "../cluster/film/records.ts";
import { clusterStateAt } from "../cluster/from-film.ts";
import { formatCount, formatTime, pluralize } from "../run/format.ts";
import { exists } from "../run/lifetime.ts";
import { messageName, NEVER } from "../run/messages.ts";
import { firstReads } from "../run/reads.ts";
import type { Run, Violation } from "../run/run.ts";
import { type Micros, spanAt, upperBound } from "../run/spans.ts";
import { Frames } from "./frames.tsx";
import { SkippedCheckers } from "./skipped-checkers.tsx";
import { follow, goTo, time } from "./state.ts";

export function Tables({ run }: { run: Run }) {
  return (
    <div class="tables">
      <SkippedCheckers run={run} />
      {run.violations.length > 0 && (
        <Section title={`What the checkers found: ${list(run)}`}>
          <Violations run={run} />
        </Section>
      )}
      {run.film.results?.invariants !== undefined && (
        <Section title="The scenario's invariants">
          <Invariants run={run} />
        </Section>
      )}
      {run.frames.sent.length > 0 && (
        <Section title="Requests on the network">
          <Frames run={run} />
        </Section>
      )}
      <Section title="What happened">
        <Timeline run={run} />
      </Section>
      <Section title="Topics and replicas">
        <Topics run={run} />
        <Settings run={run} />
      </Section>
      {run.groups.length > 0 && (
        <Section title="Groups">
          <Groups run={run} />
        </Section>
      )}
      {recordsOf(run).length > 0 && (
        <Section title="Records, with keys and values">
          <Records run={run} />
        </Section>
      )}
      {run.messages.sent.length > 0 && (
        <Section title="Messages of the scenario's producers">
          <Messages run={run} />
        </Section>
      )}
    </div>
  );
}

function list(run: Run): string {
  return [...new Set(run.violations.map(({ name }) => name))].join(", ");
}

/** A collapsible section that is rendered only while open. */
function Section({ title, children }: { title: string; children: ComponentChildren }) {
  const [open, setOpen] = useState(false);
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>{title}</summary>
      {open && (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users need focus to scroll it.
        <section class="scroll" aria-label={title} tabIndex={0}>
          {children}
        </section>
      )}
    </details>
  );
}

function Table({ caption, headings, children }: { caption: string; headings: string[]; children: ComponentChildren }) {
  return (
    <table>
      <caption>{caption}</caption>
      <thead>
        <tr>
          {headings.map((head) => (
            <th key={head} scope="col">
              {head}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  );
}

function Moment({ at }: { at: Micros }) {
  return (
    <button type="button" onClick={() => goTo(at)}>
      {formatTime(at)}
    </button>
  );
}

/** The name of the violation of a scenario's own invariant. Its subject is the invariant's name. */
const INVARIANT = "invariant";

function guaranteeOf({ name, promised, reason }: Violation): string {
  if (name === INVARIANT) return "The scenario states that this must not happen.";
  return promised ? "The configuration guarantees that this cannot happen." : `Not guaranteed: ${reason}.`;
}

function Invariants({ run }: { run: Run }) {
  return (
    <ul class="findings">
      {run.film.results?.invariants?.map(({ name, kind, condition, outcome, summary }) => (
        <li key={name}>
          <strong class={outcome === "broken" || outcome === "never_measured" ? "bad" : ""}>{name}</strong> {summary}
          {!name.includes(condition) && <p>{`${kind} ${condition}`}</p>}
        </li>
      ))}
    </ul>
  );
}

function Violations({ run }: { run: Run }) {
  return (
    <ul class="findings">
      {run.violations.map((found) => (
        <li key={`${found.name} ${found.subject} ${found.at}`}>
          <strong class={found.promised ? "bad" : ""}>{found.name}</strong>{" "}
          {found.name === INVARIANT ? `"${found.subject}"` : `on ${found.subject}`}
          {found.count > 1 && `, ${formatCount(found.count)} times`}, at <Moment at={found.at} /> {guaranteeOf(found)}
          <p>{found.explanation}</p>
        </li>
      ))}
    </ul>
  );
}

/** Number of rows shown around the playhead; a run can have a hundred thousand. */
const ROWS = 150;

function rowWindow(total: number, now: number, rows = ROWS): { first: number; next: number } {
  const first = Math.max(0, Math.min(now - Math.ceil(rows / 2), total - rows));
  return { first, next: Math.min(total, first + rows) };
}

function Timeline({ run }: { run: Run }) {
  const events = run.facts.filter(({ text }) => text !== "");
  const now = upperBound(events, time.value, ({ at }) => at);
  const { first, next } = rowWindow(events.length, now);
  return (
    <Table
      caption={`${pluralize(events.length, "event")}, ${first + 1} to ${next} shown`}
      headings={["Time", "Who", "What"]}
    >
      {events.slice(first, next).map((fact, row) => (
        <tr
          key={fact.index}
          class={first + row >= now ? "later" : ""}
          aria-current={first + row === now - 1 ? "time" : undefined}
        >
          <td>
            <Moment at={fact.at} />
          </td>
          <td>{fact.who}</td>
          <td class={fact.tone === "bad" ? "bad" : ""}>{fact.text}</td>
        </tr>
      ))}
    </Table>
  );
}

function Topics({ run }: { run: Run }) {
  const ids = (list: readonly number[]) => (list.length === 0 ? "none" : list.join(","));
  const states = new Map(clusterStateAt(run, time.value).partitions.map((state) => [state.name, state]));
  return (
    <Table
      caption={`Partitions at ${formatTime(time.value)}`}
      headings={["Partition", "Leader", "Epoch", "Replicas", "ISR", "ELR", "High watermark", "Log ends"]}
    >
      {run.partitions.map((partition) => {
        const now = spanAt(partition.history, time.value).value;
        if (!exists(now)) return null;
        const { leader, epoch, replicas, isr, elr } = now;
        const state = states.get(partition.name);
        return (
          <tr key={partition.name}>
            <th scope="row">{partition.name}</th>
            <td>{leader ?? "none"}</td>
            <td>{epoch}</td>
            <td>{ids(replicas)}</td>
            <td class={isr.length < replicas.length ? "bad" : ""}>{ids(isr)}</td>
            <td>{ids(elr)}</td>
            <td>{state?.highWatermark}</td>
            <td>{state?.replicas.map(({ log }) => log?.end ?? 0).join(", ")}</td>
          </tr>
        );
      })}
    </Table>
  );
}

/** Topic and broker settings in effect at the playhead. */
function Settings({ run }: { run: Run }) {
  const set = new Map<string, string>();
  for (const { at, kind, raw } of run.facts) {
    if (at > time.value) break;
    if (kind === "topic" && raw.exists === false) {
      for (const key of set.keys()) if (key.startsWith(`topic ${raw.topic}\n`)) set.delete(key);
    } else if (kind === "setting" && raw.value == null) {
      set.delete(`${raw.resource}\n${raw.name}`);
    } else if (kind === "setting") {
      set.set(`${raw.resource}\n${raw.name}`, raw.value ?? "");
    }
  }
  if (set.size === 0) return null;
  return (
    <Table
      caption={`Settings of topics and brokers at ${formatTime(time.value)}`}
      headings={["Of", "Setting", "Value"]}
    >
      {[...set].map(([key, value]) => (
        <tr key={key}>
          <th scope="row">{key.split("\n")[0]}</th>
          <td>{key.split("\n")[1]}</td>
          <td>{value}</td>
        </tr>
      ))}
    </Table>
  );
}

function Groups({ run }: { run: Run }) {
  const { groups, partitions } = clusterStateAt(run, time.value);
  const watermarks = new Map(partitions.map(({ name, highWatermark }) => [name, highWatermark ?? 0]));
  return (
    <Table
      caption={`Groups at ${formatTime(time.value)}`}
      headings={["Group", "State", "Partition", "Member", "Committed", "Lag"]}
    >
      {run.groups.flatMap((group) => {
        const { state, owners } = spanAt(group.history, time.value).value;
        const offsets = groups.find(({ name }) => name === group.name)?.committed ?? [];
        const committed = new Map(offsets.map(({ partition, offset }) => [partition, offset]));
        return (group.partitions.length === 0 ? [-1] : group.partitions).map((index) => {
          const partition = run.partitions[index]?.name ?? "none";
          const offset = committed.get(partition);
          return (
            <tr key={`${group.name} ${index}`}>
              <th scope="row">{group.name}</th>
              <td>{state}</td>
              <td>{partition}</td>
              <td>{owners.get(index) ?? "nobody"}</td>
              <td>{offset === undefined ? "none" : formatCount(offset)}</td>
              <td>{offset === undefined ? "" : formatCount(Math.max(0, (watermarks.get(partition) ?? 0) - offset))}</td>
            </tr>
          );
        });
      })}
    </Table>
  );
}

/** Lists what the leaders appended, whoever sent it. */
function Records({ run }: { run: Run }) {
  const records = recordsOf(run);
  const now = upperBound(records, time.value, ({ at }) => at);
  const { first, next } = rowWindow(records.length, now, 40);
  return (
    <Table
      caption={`${pluralize(records.length, "record")}, those around ${formatTime(time.value)}`}
      headings={["Appended", "Partition", "Offset", "Key", "Value"]}
    >
      {records.slice(first, next).map(({ at, partition, offset, key, value }, row) => (
        <tr key={first + row} class={first + row >= now ? "later" : ""}>
          <td>
            <Moment at={at} />
          </td>
          <td>{run.partitions[partition].name}</td>
          <td>{offset}</td>
          <td>{key ?? <em>null</em>}</td>
          <td>{value ?? <em>null</em>}</td>
        </tr>
      ))}
    </Table>
  );
}

function Messages({ run }: { run: Run }) {
  const { messages } = run;
  const { first, next } = rowWindow(
    messages.sent.length,
    upperBound(messages.sent, time.value, (at) => at),
    40,
  );
  const moment = (at: Micros) => (at === NEVER ? "never" : formatTime(at));
  const reads = useMemo(
    () =>
      firstReads(
        run,
        run.clients.map(({ name }) => name),
      ),
    [run],
  );
  const rows = Array.from({ length: next - first }, (_, row) => first + row);
  return (
    <Table
      caption={`${pluralize(messages.sent.length, "message")}, those around ${formatTime(time.value)}`}
      headings={[
        "Message",
        ...(messages.key === null ? [] : ["Key"]),
        "Partition",
        "Offset",
        "Sent",
        "Acknowledged",
        "Read",
        "Lost",
      ]}
    >
      {rows.map((index) => (
        <tr key={index} class={messages.sent[index] > time.value ? "later" : ""}>
          <th scope="row">
            <button type="button" onClick={() => follow(messageName(messages, index))}>
              {messageName(messages, index)}
            </button>
          </th>
          {messages.key !== null && <td>{messages.key[index] < 0 ? "none" : `k${messages.key[index]}`}</td>}
          <td>{run.partitions[messages.partition[index]]?.name ?? "none"}</td>
          <td>{messages.offset[index] < 0 ? "none" : messages.offset[index]}</td>
          <td>{moment(messages.sent[index])}</td>
          <td>{moment(messages.acked[index])}</td>
          <td>{moment(reads[index])}</td>
          <td class="bad">{messages.lostAt[index] === NEVER ? "" : `at ${formatTime(messages.lostAt[index])}`}</td>
        </tr>
      ))}
    </Table>
  );
}
