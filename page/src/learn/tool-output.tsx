/** Lays out what one of Kafka's tools has printed, and highlights what the lesson is about. */

import { shorten } from "../cluster/text.ts";

/** Lines with fewer words are not taken for a table. */
const MIN_COLUMNS = 3;
/** A longer cell, such as a member's id, is shortened unless it is highlighted. */
const MAX_CELL_LENGTH = 14;
/** The same outside a table, where a field may fill a line of a projector. */
const MAX_FIELD_LENGTH = 100;

interface Field {
  readonly text: string;
  readonly isNamed: boolean;
}

/** A table with its head, or a single line. */
type Block = Field[][];

/** `patterns` are those of the step's `prints` and `prints_error`. */
export function ToolOutput({ lines, patterns }: { lines: readonly string[]; patterns: readonly string[] }) {
  return (
    <>
      {blocksOf(lines, patterns).map(([head, ...rows], index) =>
        rows.length === 0 ? (
          <p key={index} class="fields">
            {head.map((field, column) => fieldOf(field, column, MAX_FIELD_LENGTH))}
          </p>
        ) : (
          <table key={index}>
            <thead>
              <tr>
                {head.map((field, column) => (
                  <th key={column}>{fieldOf(field, column)}</th>
                ))}
              </tr>
            </thead>
            <tbody>
              {rows.map((row, line) => (
                <tr key={line}>
                  {row.map((field, column) => (
                    <td key={column} data-column={head[column].text}>
                      {fieldOf(field, column, MAX_CELL_LENGTH)}
                    </td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        ),
      )}
    </>
  );
}

function fieldOf({ text, isNamed }: Field, index: number, limit = Infinity) {
  return (
    <span key={index} class={isNamed ? "explained" : ""} title={text}>
      {isNamed ? text : shorten(text, limit)}{" "}
    </span>
  );
}

/**
 * The tools print either `Name: value` between tabs, or tables that they pad with more blanks than a screen has room
 * for. A table is a padded line without a colon, followed by lines with as many words.
 */
export function blocksOf(lines: readonly string[], patterns: readonly string[]): Block[] {
  const matches = patterns.flatMap((pattern) => matchesOf(pattern, `${lines.join("\n")}\n`));
  const starts = [0];
  for (const line of lines) starts.push(starts[starts.length - 1] + line.length + 1);

  const split = (line: number, field: RegExp): Field[] =>
    [...(lines[line] ?? "").matchAll(field)].map(({ 0: text, index }) => {
      const start = starts[line] + index;
      return { text, isNamed: matches.some(({ from, to }) => from < start + text.length && start < to) };
    });
  const wordsOf = (line: number) => split(line, /\S+/g);

  const blocks: Block[] = [];
  for (let line = 0; line < lines.length; line++) {
    const head = wordsOf(line);
    const isHead = head.length >= MIN_COLUMNS && /\S(\t|\s\s)/.test(lines[line]) && !lines[line].includes(":");
    const table = [head];
    while (isHead && wordsOf(line + 1).length === head.length) table.push(wordsOf(++line));

    if (table.length > 1) blocks.push(table);
    else if (head.length > 0) blocks.push([split(line, /\S[^\t]*/g)]);
  }
  return blocks;
}

/** A regular expression with groups highlights only those, so that a lesson can point at one column. */
function matchesOf(pattern: string, output: string): { from: number; to: number }[] {
  const source = /^\/(.+)\/$/s.exec(pattern)?.[1] ?? pattern.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
  const [, flags = "", body] = /^(?:\(\?([ims]+)\))?(.*)$/s.exec(source) ?? [];
  try {
    const expression = new RegExp(body, [...new Set(`dgm${flags}`)].join(""));
    return [...output.matchAll(expression)].flatMap(({ indices = [] }) =>
      indices.slice(indices.length > 1 ? 1 : 0).flatMap((range) => (range ? [{ from: range[0], to: range[1] }] : [])),
    );
  } catch {
    // The simulator has checked the pattern, but in Rust's syntax. The output is still right without a highlight.
    return [];
  }
}
