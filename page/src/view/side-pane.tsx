/** The pane beside the cluster, with one tab open at a time. */

import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";

export interface Tab {
  readonly id: string;
  readonly label: string;
  /** True if the content needs 80 columns of text. */
  readonly wide?: boolean;
  /** Mounted only while the tab is open. */
  readonly content: ComponentChildren;
}

/** Id of the open tab. The first tab is open if no tab has this id. */
export const openTab = signal("");

/** True if projector mode shows the side pane and the lower picture, at the cost of the cluster's size. */
export const projectorDetails = signal(false);

/** Opens a tab, also where projector mode has hidden the pane. */
export function revealTab(id: string): void {
  openTab.value = id;
  projectorDetails.value = true;
}

/** Reveals a tab. On a phone, where the pane may be off the screen, also scrolls to it. */
export function showTab(id: string): void {
  revealTab(id);
  scrollToPane();
}

export function scrollToPane(): void {
  requestAnimationFrame(() => document.querySelector(".side-pane")?.scrollIntoView({ block: "nearest" }));
}

export function selectedTab(tabs: readonly Tab[]): Tab | undefined {
  return tabs.find(({ id }) => id === openTab.value) ?? tabs[0];
}

/** Every tab is a stop of the Tab key, because the arrow keys always move the playhead. */
export function SidePane({ tabs }: { tabs: readonly Tab[] }) {
  const selected = selectedTab(tabs);
  if (selected === undefined) return null;
  return (
    <div class="side-pane">
      <div class="tabs" role="tablist" aria-label="Side pane">
        {tabs.map(({ id, label }) => (
          <button
            type="button"
            role="tab"
            key={id}
            id={`tab-${id}`}
            aria-selected={id === selected.id}
            aria-controls="side-panel"
            onClick={() => (openTab.value = id)}
          >
            {label}
          </button>
        ))}
      </div>
      <div class="panel-frame">
        <div
          class="panel"
          id="side-panel"
          key={selected.id}
          role="tabpanel"
          aria-labelledby={`tab-${selected.id}`}
          // biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users need focus to scroll it.
          tabIndex={0}
        >
          {selected.content}
        </div>
      </div>
    </div>
  );
}
