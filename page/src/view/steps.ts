/** Inserts a step into a scenario's text, preserving its formatting and comments. */

/** Returns the end offset of each top-level step; empty if the text has no steps. */
export function stepEnds(text: string): number[] {
  const ends: number[] = [];
  // Stack of open brackets: `{`, `[`, or `s` for the list of steps.
  const open: string[] = [];
  let key = "";
  // Match strings and comments as single tokens, so that brackets inside them are ignored.
  for (const part of text.matchAll(/"(?:[^"\\]|\\.)*"|\/\/[^\n]*|\/\*.*?\*\/|[{}[\]]/gs)) {
    const [token, at] = [part[0], part.index];
    if (token.startsWith("/")) continue;
    if (token.startsWith('"')) {
      key = token;
    } else if (token === "{" || token === "[") {
      open.push(token === "[" && key === '"steps"' && open.join("") === "{" ? "s" : token);
    } else if (token === "}" || token === "]") {
      open.pop();
      if (open.join("") === "{s") ends.push(at + 1);
    }
  }
  return ends;
}

/** Inserts a step after the one with index `after`. */
export function insertStep(text: string, after: number, step: Readonly<Record<string, string>>): string {
  const ends = stepEnds(text);
  const end = ends[Math.min(after, ends.length - 1)];
  if (end === undefined) return text;
  const line = text.slice(text.lastIndexOf("\n", end) + 1, end);
  const indent = /^\s*/.exec(line)?.[0] ?? "";
  const entries = Object.entries(step).map(([name, value]) => `${JSON.stringify(name)}: ${JSON.stringify(value)}`);
  return `${text.slice(0, end)},\n${indent}{ ${entries.join(", ")} }${text.slice(end)}`;
}
