/** The layout of the page. On a desktop it fills the window and never scrolls; on a phone it is one column. */

import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect } from "preact/hooks";
import { Hatching } from "../picture/hatching.tsx";
import { projectorDetails, SidePane, selectedTab, type Tab } from "./side-pane.tsx";
import { projector, toggleProjector } from "./state.ts";

interface ScreenProps {
  readonly title: string;
  /** Replaces the visible title, for example with a list of labs. */
  readonly heading?: ComponentChildren;
  readonly tools?: ComponentChildren;
  readonly banner?: ComponentChildren;
  readonly sentence?: ComponentChildren;
  readonly stage: ComponentChildren;
  readonly tabs: readonly Tab[];
  /** True if a phone shows the side pane above the cluster. */
  readonly isPaneFirst?: boolean;
  readonly timeline?: ComponentChildren;
  readonly footer?: ComponentChildren;
}

export function Screen(props: ScreenProps) {
  const { title, heading, tools, banner, sentence, stage, tabs, isPaneFirst, timeline, footer } = props;
  useEffect(() => {
    document.title = `${title} · Highwater`;
  }, [title]);
  // Not `:root:has(…)`, which the browser would check again after every change of the page.
  useLayoutEffect(() => {
    document.documentElement.dataset.projector = String(projector.value);
  }, [projector.value]);
  return (
    <div class={projector.value && !projectorDetails.value ? "page cluster-only" : "page"}>
      <Hatching />
      <header>
        <h1 class={heading === undefined ? "" : "visually-hidden"}>{title}</h1>
        {heading}
        <div class="tools">
          {tools}
          {projector.value && (
            <button
              type="button"
              class="desktop-only"
              title="Show the side pane and the whole picture over time"
              aria-pressed={projectorDetails.value}
              onClick={() => (projectorDetails.value = !projectorDetails.value)}
            >
              Details
            </button>
          )}
          <button type="button" class="desktop-only" aria-pressed={projector.value} onClick={toggleProjector}>
            Projector
          </button>
        </div>
      </header>
      <main
        data-tab={selectedTab(tabs)?.id}
        data-wide-pane={selectedTab(tabs)?.wide === true}
        data-pane-first={isPaneFirst}
      >
        <div class="top">
          {banner}
          {sentence}
        </div>
        {/* biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users need focus to scroll it. */}
        <section class="stage" aria-label="The cluster" tabIndex={0}>
          {stage}
        </section>
        <div class="timeline">{timeline}</div>
        <SidePane tabs={tabs} />
      </main>
      {footer !== undefined && <footer>{footer}</footer>}
    </div>
  );
}
