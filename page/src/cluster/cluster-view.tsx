/** Draws a snapshot of clusters and their clients. The course, Details and the live page all use this view. */

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { label } from "../labels.ts";
import { type MenuAct, possibleActs, targetsOf } from "./acts.ts";
import { cutOff, cutsOf, isIsolated } from "./cuts.ts";
import { Drawing, shapeOf } from "./drawing.tsx";
import { Menu } from "./menu.tsx";
import { type Parts, USUAL_PARTS } from "./parts.ts";
import { type Box, type Plan, planOf, type Shape, shapeKey } from "./plan.ts";
import { letterPlanOf } from "./plan-letters.ts";
import type { ClusterState, LinkFault } from "./state.ts";
import type { Actions, View } from "./view.ts";
import { Wires } from "./wires.tsx";

export interface ClusterViewProps {
  readonly state: ClusterState;
  readonly parts?: Parts;
  /** Snapshots of other moments, which get the same layout. Keep the array's identity. */
  readonly samples?: readonly ClusterState[];
  /** The parts of all those moments, if they differ. Keep the set's identity. */
  readonly sampleParts?: Parts;
  /** The name of the partition that is shown as logs even if not all fit. */
  readonly focus?: string;
  readonly onFocus?: (partition: string) => void;
  /** Without it, nodes, racks and clients have no menu. */
  readonly onAct?: (act: MenuAct) => void;
  /** Returns false for an act that the menu must not offer. */
  readonly can?: (act: MenuAct) => boolean;
  /** Returns false for an act that the menu has under "More". */
  readonly isUpFront?: (act: MenuAct) => boolean;
  readonly isMoving?: boolean;
  /** What is drawn over the cluster. It finds processes and cells by their `data-place`. */
  readonly children?: ComponentChildren;
}

export function ClusterView(props: ClusterViewProps) {
  const [frame, box] = useBox();
  return (
    <section ref={frame} class="cv-frame" aria-label={label("picture.cluster")} aria-busy={props.isMoving}>
      {box !== null && <Contents {...props} box={box} />}
    </section>
  );
}

type ContentsProps = ClusterViewProps & { readonly box: Box };

function Contents(props: ContentsProps) {
  const { state, parts = USUAL_PARTS, focus, onFocus, onAct, can = () => true, isUpFront } = props;
  const [chosen, setChosen] = useState<string>();
  const [menu, setMenu] = useState<{ name: string; button: HTMLElement }>();
  const shape = shapeOf(state, parts, focus ?? chosen);
  const plan = usePlan(shape, props.sampleParts ?? parts, props);

  const actions: Actions | undefined = onAct && {
    targets: targetsOf(state, can),
    opened: menu?.name,
    toggle: (name, button) => setMenu(menu?.button === button ? undefined : { name, button }),
  };
  const choose = (partition: string) => {
    setChosen(partition);
    onFocus?.(partition);
  };

  const view = { state, plan, parts, actions, cutOff: cutOff(cutsOf(state.links), state.nodes) };
  const cuts = cutsOf(wiredLinks(view));
  const flights = state.flights ?? [];
  return (
    <>
      <Drawing view={view} shape={shape} focus={{ names: [focus, chosen], isShared: onFocus !== undefined, choose }}>
        {cuts.length + flights.length > 0 && <Wires cuts={cuts} flights={flights} />}
        {props.children}
      </Drawing>
      {menu !== undefined && onAct !== undefined && (
        <Menu
          key={menu.name}
          {...{ ...menu, onAct, isUpFront }}
          acts={possibleActs(state, menu.name).filter(can)}
          onClose={() => setMenu(undefined)}
        />
      )}
    </>
  );
}

/** Returns the faults that neither a broker's line to the controllers nor a card shows. */
function wiredLinks({ state, plan }: View): readonly LinkFault[] {
  const controllers = plan.sizes.bus > 0 ? state.nodes.filter(({ broker }) => !broker) : [];
  const clients = state.hasLetters ? state.producers.filter(({ name }) => isIsolated(state, name)) : [];
  const shown = new Set([...controllers, ...clients].map(({ name }) => name));
  return state.links.filter(({ from, to }) => !shown.has(from) && !shown.has(to));
}

/** Keeps the plan of every shape, because seeks go back and forth between the few that a run has. */
function usePlan(shape: Shape, parts: Parts, { state, samples, box }: ContentsProps): Plan {
  const { plans, others } = useMemo(
    () => ({ plans: new Map<string, Plan>(), others: (samples ?? []).map((sample) => shapeOf(sample, parts)) }),
    [samples, parts, box],
  );
  const distinct = () => [...new Map(others.map((other) => [shapeKey(other), other])).values()];
  const key = shapeKey(shape);
  const plan =
    plans.get(key) ??
    (state.hasLetters ? letterPlanOf([shape, ...others], box, parts) : planOf(shape, distinct(), box));
  plans.set(key, plan);
  return plan;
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
