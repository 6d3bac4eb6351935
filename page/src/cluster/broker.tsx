/** A broker's row: its name, its replica in each partition's column, and its link to the active controller. */

import { label } from "../labels.ts";
import { Actor } from "./actor.tsx";
import type { Block } from "./blocks.ts";
import { controllerLinkOf } from "./cuts.ts";
import { roleOf } from "./health.ts";
import { type Column, LogBar } from "./log-bar.tsx";
import { LogLetters } from "./log-letters.tsx";
import { SMALL } from "./offset-scale.ts";
import type { Parts } from "./parts.ts";
import type { NodeState, PartitionState, ReplicaState } from "./state.ts";
import { classes, fitting, localName, statusText, statusWord } from "./text.ts";
import { Timer, timerOf } from "./timer.tsx";
import type { View } from "./view.ts";
import { portOf } from "./wires.tsx";

/** Returns what is wrong with a node besides its status, the most important first. */
export function troublesOf({ name, fenced, faults = [], held = [] }: NodeState, { state, cutOff }: View): string[] {
  // Beside letters, the wires and the frames say this.
  const details = state.hasLetters
    ? []
    : [cutOff.has(name) && label("picture.link.is_cut"), fenced && label("picture.fenced")];
  return [held.length > 0 && label("picture.held"), ...details, ...faults].flatMap((text) => text || []);
}

interface Props {
  readonly view: View;
  readonly block: Block;
  readonly node: NodeState;
  readonly columns: readonly Column[];
}

export function Broker({ view, block, node, columns }: Props) {
  return (
    <div
      class={classes("cv-row cv-broker", `cv-${node.status}`, view.cutOff.has(node.name) && "cv-cut-off")}
      data-broker={node.name}
      data-status={node.status}
      data-port={portOf(node.name)}
    >
      <BrokerName view={view} node={node} sole={view.plan.isSole ? columns[0]?.partition : undefined} />
      {columns.map((column, index) => (
        <Replica key={index} {...{ view, block, node, column }} />
      ))}
      {view.plan.sizes.bus > 0 && view.parts.has("controller") && <ControllerLink view={view} node={node} />}
    </div>
  );
}

/** If there is a `sole` partition, the broker's role in it is beneath the name. */
function BrokerName({ view, node, sole }: { view: View; node: NodeState; sole?: PartitionState }) {
  const { plan, parts } = view;
  const others = troublesOf(node, view);
  const troubles = [statusText(node.status), ...others].filter(Boolean);
  const timer = plan.compact ? undefined : timerOf(view, node.name);
  const room = timer === undefined ? plan.sizes.name / SMALL : 0;
  // One line has room for a symbol only.
  const trouble = plan.compact
    ? fitting(1.3, troubles[0]?.split(" ")[0] ?? "", "!")
    : fitting(room, troubles.join(", "), ...troubles) || troubles[0];

  const replica = sole?.replicas.find(({ broker }) => broker === node.id);
  const role = sole !== undefined && parts.has("roles") ? standingOf(sole, replica, parts) : undefined;
  const note = trouble ? [trouble, role?.star] : [role?.star, role?.word];
  const about = [statusWord(node.status), node.rack && label("picture.rack.named", { rack: node.rack }), ...others];
  return (
    <Actor view={view} name={node.name} class="cv-name" about={about}>
      <b data-place={node.name}>{localName(node.name, node.cluster)}</b>{" "}
      <small>
        <span class={classes("cv-note strong", trouble ? "bad" : role?.tone)}>{note.filter(Boolean).join(" ")}</span>{" "}
        {timer !== undefined && <Timer view={view} timer={timer} />}
      </small>
    </Actor>
  );
}

/** Returns a replica's role as the controller sees it. */
function standingOf({ leader, isr }: PartitionState, replica: ReplicaState | undefined, parts: Parts) {
  if (replica === undefined) return { word: label("picture.role.none"), tone: "soft" };
  if (replica.broker === leader) return { star: "★", word: label("picture.role.leader"), tone: "edge" };
  if (replica.staleLeader) return { star: "☆", word: label("picture.role.old_leader"), tone: "bad" };
  if (!parts.has("isr")) return { word: label("picture.role.follower"), tone: "edge" };
  if (isr.includes(replica.broker)) return { word: label("picture.role.in_sync"), tone: "edge" };
  return { word: label("picture.role.out_of_sync"), tone: "bad" };
}

/** Returns the classes of a row's piece of an ISR's frame. Neighbours share a frame, and a spine joins the frames. */
function frameOf({ isr }: PartitionState, { rows }: Block, id: number): string {
  const members = rows.map((row) => isr.includes(row));
  const row = rows.indexOf(id);
  const hasAbove = members.slice(0, row).includes(true);
  const hasBelow = members.includes(true, row + 1);
  if (!members[row]) return hasAbove && hasBelow ? "cv-spine" : "";
  return classes(
    "cv-isr",
    !members[row - 1] && "cv-opens",
    !members[row + 1] && "cv-closes",
    hasAbove && "cv-joins-up",
    hasBelow && "cv-joins-down",
  );
}

function Replica({ view, block, node, column }: Omit<Props, "columns"> & { column: Column }) {
  const { partition } = column;
  const replica = partition.replicas.find(({ broker }) => broker === node.id);
  const frame = view.parts.has("isr") && frameOf(partition, block, node.id);
  if (replica === undefined) return <div class={classes("cv-place", frame)} />;

  const role = roleOf(partition, replica, block.brokers);
  return (
    <div
      class={classes("cv-place cv-replica", `cv-${role}`, partition.leader === node.id && "cv-leads", frame)}
      data-partition={partition.name}
    >
      {replica.letters === undefined && !partition.holdsOffsets ? (
        <LogBar {...{ view, column, replica, role }} />
      ) : (
        <Standing {...{ view, partition, replica }} />
      )}
      {replica.letters !== undefined && <LogLetters {...{ view, column, replica }} broker={node.name} />}
    </div>
  );
}

/** The leader's star, and the role in words for a screen reader. */
function Standing({
  view: { plan, parts },
  partition,
  replica,
}: {
  view: View;
  partition: PartitionState;
  replica: ReplicaState;
}) {
  if (!parts.has("roles")) return null;
  const { star, word, tone } = standingOf(partition, replica, parts);
  const duty = partition.leader === replica.broker ? "picture.role.coordinator" : "picture.role.copy";
  return (
    <div class="cv-standing">
      <span class="visually-hidden">{`${partition.name}, ${word}`}</span>
      <span class={`cv-star ${tone}`} aria-hidden="true">
        {!plan.isSole && star}
      </span>
      {partition.holdsOffsets && <small>{label(duty)}</small>}
    </div>
  );
}

function ControllerLink({ view, node }: Pick<Props, "view" | "node">) {
  const fault = controllerLinkOf(view.state, node.name);
  // The caption says the same to a screen reader.
  return (
    <div class="cv-link" data-link={fault ?? "up"} data-place={`link ${node.name}`} aria-hidden="true">
      {fault !== undefined && <small>{label(fault === "cut" ? "picture.link.cut" : "picture.link.slow")}</small>}
    </div>
  );
}
