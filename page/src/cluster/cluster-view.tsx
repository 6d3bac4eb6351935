/** Draws a snapshot of clusters and their clients. It knows nothing of films or of time. */

import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { formatList, pluralize } from "../run/format.ts";
import { type Actions, ActionsContext, Menu, possibleActs, targetsOf } from "./actor.tsx";
import { type Block, blocksOf } from "./blocks.ts";
import { Cards, cardsOf } from "./cards.tsx";
import { ClusterBlock } from "./cluster-block.tsx";
import { cutOff, cutsOf, describeCut } from "./cuts.ts";
import { type Box, type Plan, planOf, type Shape, SIZES, shapeKey } from "./plan.ts";
import type { Act, ClusterState } from "./state.ts";
import { classes } from "./text.ts";
import { Wires } from "./wires.tsx";

export interface ClusterViewProps {
  readonly state: ClusterState;
  /** Snapshots of other moments, which get the same layout. Keep the array's identity. */
  readonly samples?: readonly ClusterState[];
  /** The name of the partition that is shown as logs even if not all fit. */
  readonly focus?: string;
  readonly onFocus?: (partition: string) => void;
  /** Without it, nodes and clients have no menu. */
  readonly onAct?: (act: Act) => void;
  /** Returns false for an act that the menu must not offer. */
  readonly can?: (act: Act) => boolean;
}

const SIZE_VARIABLES = Object.entries(SIZES)
  .map(([name, size]) => `--cv-${name}:${size}em`)
  .join(";");

export function ClusterView(props: ClusterViewProps) {
  const [frame, box] = useBox();
  return (
    <section ref={frame} class="cv-frame" aria-label="Cluster">
      {box !== null && <Contents {...props} box={box} />}
    </section>
  );
}

function Contents({ state, samples, focus, onFocus, onAct, can = () => true, box }: ClusterViewProps & { box: Box }) {
  const [chosen, choose] = useState<string>();
  const [menu, setMenu] = useState<{ name: string; button: HTMLElement }>();
  const [blocks, cards, cuts] = [blocksOf(state, focus ?? chosen), cardsOf(state), cutsOf(state.links)];
  const plan = usePlan({ blocks, cards: cards.length }, samples, box);
  const isolated = cutOff(cuts);
  const flights = state.flights ?? [];
  const hasWires = cuts.length + flights.length > 0;
  const captions = cuts.map((cut) => describeCut(cut, state.nodes)).join(" · ");
  const targets = onAct === undefined ? [] : targetsOf(state, can);
  // A new value would render every name again.
  const actions = useMemo(
    (): Actions => ({
      targets,
      opened: menu?.name,
      toggle: (name, button) => setMenu(menu?.button === button ? undefined : { name, button }),
    }),
    [JSON.stringify(targets), menu],
  );
  const select = (partition: string) => {
    choose(partition);
    onFocus?.(partition);
  };
  return (
    <>
      <div
        class={classes(
          "cv",
          plan.beside ? "cv-beside" : "cv-above",
          plan.corner > 0 && "cv-corner",
          plan.compact && "cv-compact",
          hasWires && "cv-wired",
        )}
        style={`font-size:${plan.font}rem;--per-row:${plan.blocksPerRow};--corner:${plan.corner}em;--stretch:${plan.stretch}em;--margin:${plan.margin}em;${SIZE_VARIABLES}`}
      >
        <ActionsContext.Provider value={actions}>
          {cards.length > 0 && <Cards cards={cards} plan={plan} cutOff={isolated} />}
          <div class="cv-blocks">
            {blocks.map((block) => {
              const isHere = (name?: string) => block.partitions.some((partition) => partition.name === name);
              const shown = [focus, chosen].find(isHere);
              return (
                <ClusterBlock
                  key={block.cluster}
                  {...{ block, plan }}
                  focus={shown}
                  onFocus={select}
                  cutOff={isolated}
                />
              );
            })}
          </div>
        </ActionsContext.Provider>
        <p class="cv-footer" title={captions}>
          <span class="bad strong">{captions}</span>{" "}
          <small class="soft">{notShown(blocks, cards.length - plan.cards)}</small>
        </p>
        {hasWires && <Wires cuts={cuts} flights={flights} />}
      </div>
      {menu !== undefined && onAct !== undefined && (
        <Menu
          key={menu.name}
          {...menu}
          acts={possibleActs(state, menu.name).filter(can)}
          onAct={onAct}
          onClose={() => setMenu(undefined)}
        />
      )}
    </>
  );
}

/** Keeps the plan of every shape, because seeks go back and forth between the few that a run has. */
function usePlan(shape: Shape, samples: readonly ClusterState[] | undefined, box: Box): Plan {
  const { plans, others } = useMemo(() => {
    const shapes = (samples ?? []).map((state) => ({ blocks: blocksOf(state), cards: cardsOf(state).length }));
    const distinct = new Map(shapes.map((other) => [shapeKey(other), other]));
    return { plans: new Map<string, Plan>(), others: [...distinct.values()] };
  }, [samples, box]);
  const key = shapeKey(shape);
  const plan = plans.get(key) ?? planOf(shape, others, box);
  plans.set(key, plan);
  return plan;
}

function notShown(blocks: readonly Block[], cards: number): string {
  const sum = (countOf: (block: Block) => number) => blocks.reduce((sum, block) => sum + countOf(block), 0);
  const [brokers, readers] = [sum((block) => block.hiddenBrokers), sum((block) => block.hiddenReaders)];
  const parts = [
    brokers > 0 && pluralize(brokers, "broker"),
    readers > 0 && pluralize(readers, "consumer"),
    cards > 0 && pluralize(cards, "producer or group", "producers or groups"),
  ].flatMap((part) => part || []);
  return parts.length === 0 ? "" : `Not shown: ${formatList(parts)}`;
}

/** Measures the element that gets the returned ref. On a narrow screen the page scrolls, so any height fits. */
function useBox() {
  const ref = useRef<HTMLElement>(null);
  const [box, setBox] = useState<Box | null>(null);
  useLayoutEffect(() => {
    const frame = ref.current as HTMLElement;
    const measure = () => {
      const rem = Number.parseFloat(getComputedStyle(document.documentElement).fontSize);
      const scrolls = getComputedStyle(frame).getPropertyValue("--scrolls") === "1";
      const next = {
        largeText: getComputedStyle(frame).getPropertyValue("--large-text") === "1",
        width: frame.clientWidth / rem,
        height: scrolls ? Number.POSITIVE_INFINITY : frame.clientHeight / rem,
      };
      if (next.width > 0) setBox((last) => (JSON.stringify(last) === JSON.stringify(next) ? last : next));
    };
    // The time line takes its room in the render that follows its own measurement.
    queueMicrotask(() => queueMicrotask(measure));
    // In the next frame, because a change of layout within the observer's callback would be reported as a loop.
    let pending = 0;
    const observer = new ResizeObserver(() => {
      pending = requestAnimationFrame(measure);
    });
    observer.observe(frame);
    return () => {
      observer.disconnect();
      cancelAnimationFrame(pending);
    };
  }, []);
  return [ref, box] as const;
}
