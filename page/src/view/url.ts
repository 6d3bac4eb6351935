/** Writes the view to the page's URL, so that a reload or a copied address shows the same moment. */

import { effect } from "@preact/signals";
import { linkToTab, place } from "../learn/tabs.ts";
import { currentSubject, followedName, link, run, time, view } from "./state.ts";

/** Keeps the URL in sync with the view. Debounced, because browsers rate-limit history updates. */
export function syncUrl(): void {
  let timer = 0;
  effect(() => {
    // Reading `link` here would build it at each move of the playhead.
    for (const part of [run, currentSubject, time, followedName, view]) part.value;
    clearTimeout(timer);
    timer = window.setTimeout(writeUrl, 250);
  });
}

/** Writes the view to the URL at once. */
export function writeUrl(): void {
  // In Details, the address of a session holds its scenario, as soon as that is known.
  const isTab = view.value === "lesson" || (view.value === "details" && run.value?.digest === "");
  const here = place.value;
  const fragment = isTab && here !== null && "own" in here ? linkToTab(here) : link.value;

  // The browser's Back button leads from a lesson to the list.
  const leavesList = location.hash === "#view=course" && view.value !== "course";
  if (leavesList) history.pushState(null, "", `#${fragment}`);
  else history.replaceState(null, "", `#${fragment}`);
}
