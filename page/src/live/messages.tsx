/** The tab Messages: sends messages, and lists those of a topic or of one partition. */

import { useState } from "preact/hooks";
import { shorten } from "../cluster/text.ts";
import { formatCount } from "../run/format.ts";
import { Cached } from "../view/cached.tsx";
import { type Message, readMessages, type Shown } from "./api.ts";
import { countOrDash, formatBytes, Head, Outcome, TopicPicker, useLoaded, versionOf } from "./controls.tsx";
import { type LivePartition, type LiveTopic, lengthOf, sumIfKnown } from "./model.ts";
import { SendForm } from "./send.tsx";
import { chosenPartition, formatTimeOfDay } from "./store.ts";

const PAGE = 100;
/** With more partitions than this, a list replaces their buttons. */
const MAX_BUTTONS = 12;
const DETAIL_BYTES = 16 << 10;

export function Messages({ topic }: { topic: LiveTopic }) {
  const partition = topic.partitions.find((it) => it.partition === chosenPartition.value);
  return (
    <div class="stack live">
      <div class="row">
        <TopicPicker />
        <PartitionPicker topic={topic} chosen={partition} />
      </div>
      {!topic.internal && <SendForm topic={topic} />}
      <List key={`${topic.id} ${partition?.partition}`} topic={topic} only={partition} />
    </div>
  );
}

function PartitionPicker({ topic: { partitions }, chosen }: { topic: LiveTopic; chosen?: LivePartition }) {
  const choices = [
    { number: null, label: "All", length: sumIfKnown(partitions, lengthOf) },
    ...partitions.map((it) => ({ number: it.partition, label: `P${it.partition}`, length: lengthOf(it) })),
  ];
  const current = chosen?.partition ?? null;
  if (partitions.length > MAX_BUTTONS) {
    return (
      <select
        aria-label="Shown partition"
        onChange={(event) => (chosenPartition.value = choices[event.currentTarget.selectedIndex].number)}
      >
        <Cached by={[choices.length, current]}>
          {() =>
            choices.map(({ number, label }) => (
              <option key={label} selected={number === current}>
                {number === null ? "All partitions" : `Partition ${number}`}
              </option>
            ))
          }
        </Cached>
      </select>
    );
  }
  return choices.map(({ number, label, length }) => (
    <button
      type="button"
      class="live-chip"
      key={label}
      aria-pressed={number === current}
      onClick={() => (chosenPartition.value = number)}
    >
      {label} <b>{countOrDash(length)}</b>
    </button>
  ));
}

function List({ topic, only }: { topic: LiveTopic; only?: LivePartition }) {
  const [before, setBefore] = useState<number>();
  const [filter, setFilter] = useState("");
  const partitions = only === undefined ? topic.partitions : [only];
  const limit = Math.max(1, Math.min(PAGE, Math.floor((3 * PAGE) / partitions.length)));
  const query = { topic: topic.name, partitions: only && [only.partition], before, limit };
  const { data, error } = useLoaded(`${before}`, versionOf(partitions), () => readMessages(query));
  const all = (data ?? []).flatMap(({ partition, records }) => records.map((message) => ({ partition, message })));
  all.sort(({ message: a }, { message: b }) => (only ? 0 : b.timestamp - a.timestamp) || b.offset - a.offset);
  const rows = all.filter(({ message: { key, value } }) => `${key?.text ?? ""}\n${value?.text ?? ""}`.includes(filter));
  const oldest = all.at(-1)?.message.offset ?? 0;
  const problem = data?.find(({ problem }) => problem !== null);
  const isPartial = rows.length > PAGE || partitions.some((it) => (lengthOf(it) ?? 0) > limit);
  return (
    <>
      {(error || problem) && <Outcome text={error ?? `Partition ${problem?.partition}: ${problem?.problem}.`} failed />}
      <table aria-label="Messages" class="live-messages">
        <Head columns={["Partition", "Offset", "Time", "Key", "Value"]} />
        {rows.slice(0, PAGE).map(({ partition, message }) => (
          <Cached
            key={`${partition} ${message.offset} ${message.leader_epoch}`}
            by={[message.transaction, isPending(topic.partitions[partition], message)]}
          >
            {() => <Row partition={topic.partitions[partition]} message={message} />}
          </Cached>
        ))}
      </table>
      {data !== undefined && rows.length === 0 && <p class="soft">No messages{filter && " match"}.</p>}
      <div class="row live-paging">
        <input
          type="search"
          aria-label="Filter the loaded messages"
          placeholder="Filter"
          onInput={(event) => setFilter(event.currentTarget.value)}
        />
        {only === undefined ? (
          isPartial && <span class="soft">The newest ones. Choose a partition to see all.</span>
        ) : (
          <>
            <input
              type="number"
              min={0}
              aria-label="Up to offset"
              placeholder="Up to offset"
              onChange={({ currentTarget: { valueAsNumber } }) =>
                setBefore(Number.isSafeInteger(valueAsNumber) ? valueAsNumber + 1 : undefined)
              }
            />
            <button type="button" disabled={oldest <= (only.start ?? 0)} onClick={() => setBefore(oldest)}>
              Older
            </button>
            <button type="button" disabled={before === undefined} onClick={() => setBefore(undefined)}>
              Newest
            </button>
          </>
        )}
      </div>
    </>
  );
}

const isPending = ({ highWatermark = Number.POSITIVE_INFINITY }: LivePartition, { offset }: Message) =>
  offset >= highWatermark;

function Row({ partition, message }: { partition: LivePartition; message: Message }) {
  const [isOpen, setOpen] = useState(false);
  const { offset, transaction } = message;
  const isMarker = transaction?.endsWith("_marker");
  const notes = [
    transaction === "open" ? "open transaction" : transaction !== "committed" && transaction?.replace("_", " "),
    isPending(partition, message) && "above the high watermark",
  ].filter(Boolean);
  return (
    <tbody>
      <tr>
        <td>{partition.partition}</td>
        <td>
          <button type="button" aria-expanded={isOpen} title="Show the whole message" onClick={() => setOpen(!isOpen)}>
            {formatCount(offset)}
          </button>
        </td>
        <td>{formatTimeOfDay(message.timestamp)}</td>
        <td>{!isMarker && <Brief shown={message.key} absent="none" />}</td>
        <td>
          {notes.length > 0 && <em class="bad">{notes.join(", ")} </em>}
          {!isMarker && <Brief shown={message.value} absent="tombstone" />}
        </td>
      </tr>
      {isOpen && <Detail partition={partition} brief={message} />}
    </tbody>
  );
}

const spaced = (hex: string) => hex.replace(/..(?!$)/g, "$& ");

function Brief({ shown, absent }: { shown: Shown | null; absent: string }) {
  if (shown === null || shown.size === 0) return <em class="soft">{shown === null ? absent : "empty"}</em>;
  const note = [shown.binary && "binary", (shown.binary || shown.shortened) && formatBytes(shown.size)].filter(Boolean);
  return (
    <>
      {note.length > 0 && <em class="soft">{note.join(", ")} </em>}
      <bdi>{shorten(shown.binary ? spaced(shown.text) : shown.text, 80)}</bdi>
    </>
  );
}

function Detail({ partition, brief }: { partition: LivePartition; brief: Message }) {
  const query = { topic: partition.topic, partitions: [partition.partition], before: brief.offset + 1, limit: 1 };
  const { data } = useLoaded("", "", () => readMessages({ ...query, max_bytes: DETAIL_BYTES }));
  const message = data?.[0].records.find(({ offset }) => offset === brief.offset) ?? brief;
  const date = new Date(message.timestamp);
  const more = message.header_count - message.headers.length;
  return (
    <tr class="live-detail">
      <td colSpan={5}>
        <p class="soft">
          Leader epoch {message.leader_epoch}, timestamp {message.timestamp}
          {message.timestamp >= 0 && !Number.isNaN(date.getTime()) && ` (${date.toISOString()})`}
        </p>
        <Whole label="Key" shown={message.key} />
        <Whole label="Value" shown={message.value} />
        {message.headers.map(([name, value], index) => (
          <Whole key={index} label={`Header ${shorten(name.text, 60)}`} shown={value} />
        ))}
        {more > 0 && <p class="soft">{formatCount(more)} more headers are not shown.</p>}
      </td>
    </tr>
  );
}

function Whole({ label, shown }: { label: string; shown: Shown | null }) {
  if (shown === null) return <p class="soft">{label}: null</p>;
  // Invisible characters could reorder or hide the text around them.
  const visible = shown.text.replace(/[\p{Cf}\p{Zl}\p{Zp}]/gu, (char) => `\\u{${char.codePointAt(0)?.toString(16)}}`);
  return (
    <>
      <p class="soft">
        {label}: {formatBytes(shown.size)}
        {shown.binary && ", binary"}
        {shown.shortened && ", shortened"}
      </p>
      <pre>{shown.binary ? spaced(shown.text) : visible}</pre>
    </>
  );
}
