/** The tab "Output": everything that the programs have printed, one page at a time. */

import { signal } from "@preact/signals";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { decodeColumn } from "../film/columns.ts";
import type { FilmOutput } from "../film/details.ts";
import { formatCount, formatTime, pluralize } from "../run/format.ts";
import { memoize } from "../run/memoize.ts";
import type { Run } from "../run/run.ts";
import { type Micros, upperBound } from "../run/spans.ts";
import { goTo, time } from "../view/state.ts";

const PAGE_LINES = 100;

interface Line {
  readonly number: number;
  readonly at: Micros;
  /** The stream, after the process if there are several. */
  readonly source: string;
  readonly text: string;
}

/** These outlast a visit to another tab. */
const query = signal("");
const source = signal("");

function readLines(run: Run, { table, lines }: FilmOutput): Line[] {
  const [at, process, stream] = [table.at, table.process, table.stream].map(decodeColumn);
  const prefix = new Set(process).size > 1 ? (row: number) => `${run.film.processes[process[row]]} ` : () => "";
  return lines.map((text, number) => ({
    number,
    at: at[number],
    source: prefix(number) + (stream[number] === 2 ? "stderr" : "stdout"),
    text,
  }));
}

export function ProgramOutput({ run, output }: { run: Run; output: FilmOutput }) {
  const all = memoize(run, "output", () => readLines(run, output));
  const sources = memoize(run, "output sources", () => [...new Set(all.map((line) => line.source))].sort());
  const chosen = sources.includes(source.value) ? source.value : "";
  const found = useMemo(() => {
    const wanted = query.value.toLowerCase();
    return all.filter((line) => (chosen === "" || line.source === chosen) && line.text.toLowerCase().includes(wanted));
  }, [all, query.value, chosen]);
  if (all.length === 0) return <p>No program has printed anything.</p>;
  return (
    <section class="program-output" aria-label="Output">
      <div class="row">
        <input
          type="search"
          aria-label="Search the output"
          placeholder={`Search ${pluralize(all.length, "line")}`}
          value={query.value}
          onInput={(event) => (query.value = event.currentTarget.value)}
        />
        <select aria-label="Stream" value={chosen} onChange={(event) => (source.value = event.currentTarget.value)}>
          <option value="">All streams</option>
          {sources.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </div>
      {output.omitted > 0 && (
        <p class="bad">
          The output is too large for a page: {pluralize(output.omitted, "later line")} cannot be shown or searched.
        </p>
      )}
      {found.length === 0 ? (
        <p role="status">No line matches.</p>
      ) : (
        <Lines key={`${chosen} ${query.value}`} lines={found} />
      )}
    </section>
  );
}

function Lines({ lines }: { lines: readonly Line[] }) {
  // The list follows the playhead, unless a line has been chosen since that last moved. Many lines may have one time.
  const [choice, choose] = useState<{ at: Micros; index: number } | null>(null);
  const current =
    choice?.at === time.value ? choice.index : Math.max(0, upperBound(lines, time.value, ({ at }) => at) - 1);
  const first = current - (current % PAGE_LINES);
  const end = Math.min(lines.length, first + PAGE_LINES);
  const list = useRef<HTMLOListElement>(null);
  useLayoutEffect(() => reveal(list.current, current - first), [current]);
  const turn = (label: string, index: number, disabled: boolean) => (
    <button type="button" disabled={disabled} onClick={() => choose({ at: time.value, index })}>
      {label}
    </button>
  );
  const seek = (index: number) => {
    goTo(lines[index].at);
    choose({ at: time.value, index });
  };
  return (
    <>
      <ol ref={list}>
        {lines.slice(first, end).map(({ number, at, source, text }, index) => (
          <li key={number} aria-current={first + index === current}>
            <button type="button" onClick={() => seek(first + index)}>
              <span class="soft">
                {formatTime(at)} {source}
              </span>{" "}
              <span>
                <Highlighted text={text} />
              </span>
            </button>
          </li>
        ))}
      </ol>
      <div class="row">
        {turn("First", 0, first === 0)}
        {turn("Earlier", first - 1, first === 0)}
        {turn("Later", end, end === lines.length)}
        {turn("Last", lines.length - 1, end === lines.length)}
        <span role="status">
          {formatCount(first + 1)} to {formatCount(end)} of {pluralize(lines.length, "line")}
        </span>
      </div>
    </>
  );
}

/** Scrolls only the list. `scrollIntoView` would also move the page of a phone. */
function reveal(list: HTMLElement | null, index: number): void {
  const item = list?.children[index];
  if (list === null || !(item instanceof HTMLElement)) return;
  const top = item.offsetTop - list.scrollTop;
  if (top < 0 || top + item.offsetHeight > list.clientHeight) list.scrollTop = item.offsetTop - list.clientHeight / 2;
}

function Highlighted({ text }: { text: string }) {
  if (query.value === "") return <>{text}</>;
  const start = text.toLowerCase().indexOf(query.value.toLowerCase());
  const end = start + query.value.length;
  return (
    <>
      {text.slice(0, start)}
      <mark>{text.slice(start, end)}</mark>
      {text.slice(end)}
    </>
  );
}
