/** Renders the cluster view without a browser, and reads from its elements what a person would see. */

import { type ComponentChildren, h, isValidElement } from "preact";
import { cutOff, cutsOf } from "../src/cluster/cuts.ts";
import { Drawing, shapeOf } from "../src/cluster/drawing.tsx";
import { partsOf } from "../src/cluster/parts.ts";
import { pictureAt } from "../src/cluster/picture.ts";
import { planOf } from "../src/cluster/plan.ts";
import { letterPlanOf } from "../src/cluster/plan-letters.ts";
import type { Run } from "../src/run/run.ts";

export interface Tag {
  readonly name: string;
  readonly props: Record<string, unknown>;
  readonly children: readonly (Tag | string)[];
}

/** The drawing has no hooks, so its components are plain functions. */
function expand(node: ComponentChildren): (Tag | string)[] {
  if (Array.isArray(node)) return node.flatMap(expand);
  if (typeof node === "string" || typeof node === "number") return [String(node)];
  if (!isValidElement(node)) return [];

  const props = node.props as Record<string, unknown>;
  if (typeof node.type !== "string") return expand((node.type as (props: unknown) => ComponentChildren)(props));
  return [{ name: node.type, props, children: expand(props.children as ComponentChildren) }];
}

/** So large that no letter and no partition is left out. */
const BOX = { width: 1000, height: 100 };

export function draw(run: Run, at: number, hidden: readonly string[] = [], drawn: readonly string[] = []): Tag {
  const state = pictureAt(run, at);
  const parts = partsOf(run, drawn, hidden);
  const shape = shapeOf(state, parts);
  const plan = state.hasLetters ? letterPlanOf([shape], BOX, parts) : planOf(shape, [], BOX);
  return expand(
    h(Drawing, { shape, view: { state, plan, parts, cutOff: cutOff(cutsOf(state.links), state.nodes) } }),
  )[0] as Tag;
}

/** Returns the descendants that have this tag or class. */
export function select(tag: Tag, wanted: string): Tag[] {
  const word = ` ${wanted} `;
  const found: Tag[] = [];
  const visit = (child: Tag | string) => {
    if (typeof child === "string") return;
    if (child.name === wanted || ` ${child.props.class} `.includes(word)) found.push(child);
    child.children.forEach(visit);
  };
  tag.children.forEach(visit);
  return found;
}

/** Returns the text that can be seen. */
export function textOf(tag: Tag | string, separator = ""): string {
  if (typeof tag === "string") return tag;
  if (tag.props.class === "visually-hidden") return "";
  return tag.children.map((child) => textOf(child, separator)).join(separator);
}

/** `A` is filled, `(A)` is an outline, and `A✕` is crossed out. */
function letterOf(chip: Tag): string {
  const label = textOf(select(chip, "label")[0]) + (select(chip, "again").length > 0 ? "-again" : "");
  return { pending: `(${label})`, lost: `${label}✕` }[String(chip.props["data-state"])] ?? label;
}

function shelvesOf(owner: Tag): string[] {
  return select(owner, "shelf").map((shelf) => {
    const letters = select(shelf, "chip").map(letterOf);
    return `${textOf(shelf.children[0])} ${letters.join(" ")}`;
  });
}

/** Returns a line for each client, partition and replica, in the form of `factsAt` in lesson-truth.ts. */
export function describe(scene: Tag): string[] {
  const clients = select(scene, "cv-client").map((card) => {
    const status = card.props["data-status"] === "running" ? [] : [select(card, "cv-card")[0].children[1] as Tag];
    return [`${card.props["data-client"]}:`, ...status.map((line) => line.children[0]), ...shelvesOf(card)].join(" | ");
  });
  return [...clients.sort(), ...headingsOf(scene).flatMap((heading) => describeColumn(scene, heading))];
}

function describeColumn(scene: Tag, heading: Tag): string[] {
  const name = heading.props["data-partition"];
  const inColumn = (tag: Tag, wanted: string) =>
    select(tag, wanted).filter(({ props }) => props["data-partition"] === name);

  const rule = textsOf(heading, "cv-rule").map((text) => text.replace(/, needs \d+$/, ""));
  const lines = inColumn(scene, "cv-replica").flatMap((replica) => select(replica, "cv-watermark"));
  const watermarks = new Set(lines.map(({ props }) => `high watermark ${props["data-offset"]}`));
  const marks = select(scene, "cv-bookmarks").flatMap((row) =>
    inColumn(row, "cv-bookmark").map((mark) => {
      const lag = select(mark, "b").map((it) => textOf(it).replace(/^(, )?/, ", "));
      return `${row.props["data-group"]} continues here${lag} @${mark.props["data-offset"]}`;
    }),
  );

  const isSole = String(scene.props.class).includes("cv-sole");
  const replicas = select(scene, "cv-broker").flatMap((row) => {
    const [replica] = inColumn(row, "cv-replica");
    // A hold follows a status only where the name has room for both.
    const note = textOf(select(row, "cv-note")[0]).replace(", ❚❚ held", "");
    if (replica === undefined)
      return headingsOf(scene).length > 1 ? [] : `  ${row.props["data-broker"]}: | ${note || "no replica"} | log`;

    const slots = select(replica, "cv-slots").flatMap((list) => select(list, "li"));
    const log = slots
      .map((slot) => select(slot, "chip").map(letterOf)[0] ?? "_")
      .join(" ")
      .replace(/( ?_)+$/, "");
    const frame = String(replica.props.class).includes("cv-isr") ? ["framed"] : [];
    const parts = [isSole ? note : roleInColumn(replica, note), ...frame, `log ${log}`.trim(), ...shelvesOf(replica)];
    return [`  ${row.props["data-broker"]}:`, ...parts].join(" | ");
  });
  return [[`${name}:`, ...rule, ...watermarks, ...marks.sort()].join(" | "), ...replicas];
}

/** In one of several columns, a role is a star for the eye, and a word for a screen reader. */
function roleInColumn(replica: Tag, trouble: string): string {
  const [spoken, star] = select(replica, "cv-standing")[0].children as Tag[];
  const word = String(spoken.children[0]).split(", ")[1];
  return (trouble === "" ? `${textOf(star)} ${word}` : `${trouble} ${textOf(star)}`).trim();
}

/** The parts that `describeMechanism` reads. */
export const MECHANISM = ["racks", "controllers", "min-isr", "epochs", "disk", "timers", "offsets-topic"];

/** Returns lines in the form of `mechanismAt` in mechanism-truth.ts, for the parts that are drawn. */
export function describeMechanism(scene: Tag): string[] {
  const racks = select(scene, "cv-rack").flatMap((rack) =>
    textsOf(rack, "cv-rack-name").flatMap((title) =>
      select(rack, "cv-broker").map(({ props }) => `racks: ${props["data-broker"]} in ${title.replace("rack ", "")}`),
    ),
  );

  const controllers = select(scene, "cv-controllers")
    .filter((row) => select(row, "cv-rule").length > 0)
    .flatMap((row) => [
      ...textsOf(row, "cv-rule"),
      ...select(row, "cv-controller").map((box) => `${textsOf(box, "b")} ${textsOf(box, "cv-note")}`.trim()),
    ]);

  const timers = ["broker", "controller", "client"].flatMap((kind) =>
    select(scene, `cv-${kind}`).flatMap((owner) =>
      select(owner, "cv-timer").map(
        (it) => `timers: ${owner.props[`data-${kind}`]} ${it.props["data-timer"]} ${textOf(it)}`,
      ),
    ),
  );

  const headings = headingsOf(scene).flatMap((heading) => {
    const name = heading.props["data-partition"];
    const minimums = textsOf(heading, "cv-rule").flatMap((text) => /needs \d+/.exec(text) ?? []);
    const epochs = textsOf(heading, "cv-leader-epoch").map((text) => text.replace(/\D/g, ""));
    return [...minimums.map((it) => `min-isr: ${name} ${it}`), ...epochs.map((it) => `epochs: ${name} is in ${it}`)];
  });

  const replicas = select(scene, "cv-broker").flatMap((row) =>
    select(row, "cv-replica").flatMap((replica) => replicaMechanism(replica, String(row.props["data-broker"]))),
  );
  return [...racks, ...controllers.map((text) => `controllers: ${text}`), ...timers, ...headings, ...replicas].sort();
}

function replicaMechanism(replica: Tag, broker: string): string[] {
  const place = `${replica.props["data-partition"]} on ${broker}`;
  if (holdsOffsets(replica)) {
    const duty = `${textsOf(replica, "cv-star")} ${textsOf(replica, "small")}`.trim();
    return [`offsets-topic: ${place} ${duty}${String(replica.props.class).includes("cv-isr") ? ", framed" : ""}`];
  }

  const epochs = textsOf(replica, "key").flatMap((note) => /\be\d+$/.exec(note) ?? []);
  const disk = select(replica, "cv-unflushed").map(
    ({ props }) => `disk: ${place} is not on disk from ${props["data-from"]}`,
  );
  return epochs.length === 0 ? disk : [...disk, `epochs: ${place} has ${epochs.join(" ")}`];
}

function textsOf(tag: Tag, wanted: string): string[] {
  return select(tag, wanted).map((it) => textOf(it).trim());
}

function holdsOffsets({ props }: Tag): boolean {
  return String(props["data-partition"]).startsWith("__consumer_offsets");
}

/** Returns the headings of the partitions that have messages. */
function headingsOf(scene: Tag): Tag[] {
  return select(scene, "cv-heading").filter((heading) => !holdsOffsets(heading));
}
