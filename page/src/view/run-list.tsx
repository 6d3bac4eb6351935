/** The list of embedded runs, for pages that contain several labs. */

import { signal } from "@preact/signals";
import { readFilmText } from "../film/read.ts";
import { followedName, previousRun, run, show } from "./state.ts";

/** A film that is only parsed when selected. */
export interface EmbeddedFilm {
  readonly name: string;
  readonly title: string;
  readonly text: string;
}

export const runList = signal<readonly EmbeddedFilm[]>([]);

/** Extracts a string field of the film's scenario without parsing the whole film. */
function scenarioField(film: string, key: string): string {
  const found = new RegExp(`"${key}":("(?:[^"\\\\]|\\\\.)*")`).exec(film.slice(film.indexOf('"scenario":')));
  return found === null ? "" : String(JSON.parse(found[1]));
}

export function toEntry(text: string): EmbeddedFilm {
  return { name: scenarioField(text, "name"), title: scenarioField(text, "title"), text };
}

/** Lists the films and shows the requested one. Two films of the same scenario are compared instead. */
export function openFilms(films: readonly string[], wanted: string | null): void {
  const entries = films.map(toEntry);
  const first = entries.find(({ name }) => name === wanted) ?? entries[0];
  show(readFilmText(first.text));
  if (entries.length === 2 && entries[0].name === entries[1].name) previousRun.value = readFilmText(entries[1].text);
  else runList.value = entries;
}

/** Shows a lab's film, if it is embedded and not already shown. */
export function selectLab(lab: string | null): void {
  const entry = runList.value.find(({ name }) => name === lab);
  if (entry === undefined || entry.name === run.value?.lab.name) return;
  previousRun.value = null;
  followedName.value = "";
  show(readFilmText(entry.text));
}

export function RunList() {
  if (runList.value.length < 2) return null;
  const current = runList.value.findIndex(({ name }) => name === run.value?.lab.name);
  return (
    <label>
      <span class="visually-hidden">Lab</span>
      <select
        value={String(current)}
        onChange={(event) => selectLab(runList.value[Number(event.currentTarget.value)].name)}
      >
        {runList.value.map(({ title }, at) => (
          <option key={title} value={String(at)}>
            {title}
          </option>
        ))}
      </select>
    </label>
  );
}
