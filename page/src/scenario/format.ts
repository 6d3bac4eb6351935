/** Formats a scenario like a hand-written file: values that fit stay on one line. */

import { isJsonObject, type Json } from "./scenario.ts";

const WIDTH = 118;

export function formatScenario(value: Json): string {
  return `${formatBlock(value, "", true)}\n`;
}

function formatBlock(value: Json, indent: string, expand: boolean): string {
  const short = formatInline(value);
  const innerIndent = `${indent}  `;
  if ((!expand && indent.length + short.length <= WIDTH) || typeof value !== "object" || value === null) return short;
  if (isJsonObject(value)) {
    const entries = Object.entries(value);
    if (entries.length === 0) return short;
    // Put each step on its own line, even if all would fit on one.
    const parts = entries.map(
      ([key, item]) => `${JSON.stringify(key)}: ${formatBlock(item, innerIndent, expand && key === "steps")}`,
    );
    return `{\n${innerIndent}${parts.join(`,\n${innerIndent}`)}\n${indent}}`;
  }
  if (value.length === 0) return short;
  return `[\n${innerIndent}${value.map((item) => formatBlock(item, innerIndent, false)).join(`,\n${innerIndent}`)}\n${indent}]`;
}

function formatInline(value: Json): string {
  if (isJsonObject(value)) {
    const entries = Object.entries(value).map(([key, item]) => `${JSON.stringify(key)}: ${formatInline(item)}`);
    return entries.length === 0 ? "{}" : `{ ${entries.join(", ")} }`;
  }
  return Array.isArray(value) ? `[${value.map(formatInline).join(", ")}]` : JSON.stringify(value);
}
