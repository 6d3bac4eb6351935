/** The drawing of a snapshot, once its plan is made. It measures nothing, so tests can read it without a browser. */

import type { ComponentChildren } from "preact";
import { label } from "../labels.ts";
import { type Block, blocksOf } from "./blocks.ts";
import { cardsOf } from "./card-contents.ts";
import { Cards } from "./cards.tsx";
import { ClusterBlock, type Focus } from "./cluster-block.tsx";
import { cutsOf, describeCut } from "./cuts.ts";
import { SMALL } from "./offset-scale.ts";
import type { Parts } from "./parts.ts";
import { brokerRows, type Shape } from "./plan.ts";
import type { ClusterState } from "./state.ts";
import { classes, countLabel, fitting, listSome } from "./text.ts";
import { decisiveTimers, timerSentence } from "./timer.tsx";
import type { View } from "./view.ts";

const MAX_NAMES = 3;
/** Cards with a smaller font are wide enough for two facts in a line. */
const CROWDED_SCALE = 0.75;

export function shapeOf(state: ClusterState, parts: Parts, focus?: string): Shape {
  return { blocks: blocksOf(state, focus, parts), cards: cardsOf(state, parts) };
}

interface Props {
  readonly view: View;
  readonly shape: Shape;
  readonly focus?: Focus;
  /** What is drawn over the cluster. */
  readonly children?: ComponentChildren;
}

export function Drawing({ view, shape, focus, children }: Props) {
  const { state, plan, parts, actions } = view;
  const cards = shape.cards.filter(({ name, awaitsStart }) => !awaitsStart || actions?.targets.includes(name));
  const senders = cards.filter(({ isReader }) => !isReader);
  const readers = cards.filter(({ isReader }) => isReader);

  const kind = classes(
    "cv",
    state.hasLetters ? "cv-letters" : "cv-bars",
    plan.beside ? "cv-beside" : "cv-above",
    plan.corner > 0 && "cv-corner",
    plan.compact && "cv-compact",
    plan.stacked && "cv-stacked",
    plan.density && "cv-low",
    plan.density === "lowest" && "cv-lowest",
    (plan.cardScale ?? 1) < CROWDED_SCALE && "cv-crowded",
    plan.isSole && "cv-sole",
    plan.sizes.bus > 0 && parts.has("controller") && "cv-bus",
    parts.has("disk") && "cv-disks",
  );
  return (
    <div class={kind} style={styleOf(view, shape)}>
      {senders.length > 0 && <Cards view={view} cards={senders} />}
      <div class="cv-blocks">
        {shape.blocks.map((block) => (
          <ClusterBlock key={block.cluster} {...{ view, block, focus }} />
        ))}
      </div>
      <Caption view={view} omitted={notShown(shape.blocks, cards.length - plan.cards)} />
      {readers.length > 0 && <Cards view={view} cards={readers} />}
      {children}
    </div>
  );
}

function styleOf({ plan }: View, { blocks }: Shape): string {
  const { font, sizes, corner, stretch, margin, right = 0, caption = 0, blocksPerRow, cardScale = 1 } = plan;
  const lengths = Object.entries({ corner, stretch, margin, right, caption }).map(
    ([name, size]) => `--${name}:${size}em`,
  );
  const shared = Object.entries(sizes).map(([name, size]) => `--cv-${name}:${size}em`);
  const counts = `--per-row:${blocksPerRow};--rows:${Math.max(0, ...blocks.map(brokerRows))}`;
  return [`font-size:${font}rem;--card-scale:${cardScale}`, counts, ...lengths, ...shared].join(";");
}

/** Says in words what the wires and the first timer mean. */
function Caption({ view, omitted }: { view: View; omitted: string }) {
  const { nodes, links } = view.state;
  const holds = nodes.flatMap(({ name, held: apis = [] }) =>
    apis.length === 0 ? [] : label("picture.caption.held", { name, apis }),
  );
  const names = nodes.filter(({ lostPower }) => lostPower).map(({ name }) => name);
  const power = names.length === 0 ? [] : [label("picture.caption.no_power", { names: listSome(names, MAX_NAMES) })];
  const faults = [...power, ...cutsOf(links).map((cut) => describeCut(cut, nodes)), ...holds].join(" · ");
  const [timer] = decisiveTimers(view);
  const sentence = timer === undefined ? "" : `◷ ${timerSentence(view, timer)}`;
  const { scrolls, blockWidth, caption = blockWidth, density } = view.plan;
  const hasRoom =
    scrolls || faults === "" || fitting(caption / SMALL, density === "lowest" ? faults : faults + sentence) !== "";
  return (
    <p class="cv-footer" title={faults}>
      {faults !== "" && <span class="bad">{faults}</span>}{" "}
      {sentence !== "" && <span class={hasRoom ? "soft" : "visually-hidden"}>{sentence}</span>}{" "}
      <small class="soft">{omitted}</small>
    </p>
  );
}

function notShown(blocks: readonly Block[], cards: number): string {
  const brokers = blocks.reduce((sum, block) => sum + block.hiddenBrokers, 0);
  const readers = blocks.reduce((sum, block) => sum + block.hiddenReaders, 0);
  const things = [
    brokers > 0 && countLabel("picture.omitted.brokers", brokers),
    readers > 0 && countLabel("picture.omitted.consumers", readers),
    cards > 0 && countLabel("picture.omitted.cards", cards),
  ].flatMap((part) => part || []);
  return things.length === 0 ? "" : label("picture.omitted", { things });
}
