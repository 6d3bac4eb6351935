/** The controllers beneath the brokers: each of them beside the rule for their majority, or one box for all. */

import { label } from "../labels.ts";
import { Actor } from "./actor.tsx";
import type { Block } from "./blocks.ts";
import { troublesOf } from "./broker.tsx";
import { isAway } from "./health.ts";
import { SMALL } from "./offset-scale.ts";
import type { ClusterState, NodeState } from "./state.ts";
import { classes, fitting, RULE_DENSITY, statusText, statusWord } from "./text.ts";
import { Timer, timerOf } from "./timer.tsx";
import type { View } from "./view.ts";
import { portOf } from "./wires.tsx";

/** Widths in em. A wide box has room for a word beside the id. */
const NARROW_BOX = 4.2;
const WIDE_BOX = 7;
const RULE = 10;
const TITLE_AND_RULE = 19;

const ROLES = {
  active: "picture.controller.active",
  voter: "picture.controller.voter",
  observer: "picture.controller.observer",
} as const;

export function Controllers({ view, block }: { view: View; block: Block }) {
  const { controllers } = block;
  if (!view.parts.has("controller") || controllers.length === 0) return null;

  const active = controllers.find(({ controller }) => controller === "active");
  const ports = controllers.flatMap(({ name, broker }) => (broker ? [] : name));
  const silent = silentBrokers(view.state, block, active);
  return (
    <div class="cv-controllers" data-port={portOf(...ports)}>
      {view.parts.has("controllers") ? (
        <Quorum view={view} controllers={controllers} hasActive={active !== undefined} />
      ) : (
        <>
          <Controller view={view} node={active ?? controllers[0]} title={label("picture.controller")} isWide />
          {silent.length > 0 && (
            <small class="cv-silent bad strong">{label("picture.controller.no_heartbeat", { brokers: silent })}</small>
          )}
        </>
      )}
    </div>
  );
}

/** Returns the brokers that the controller still counts on, although their heartbeats cannot arrive. */
function silentBrokers({ links }: ClusterState, { brokers }: Block, active: NodeState | undefined): string[] {
  if (active?.status !== "running") return [];
  const isCutOff = (name: string) =>
    links.some(
      ({ kind, from, to, oneWay }) =>
        kind === "cut" && ((from === name && to === active.name) || (!oneWay && from === active.name && to === name)),
    );
  const isSilent = ({ name, status, held }: NodeState) =>
    status === "dead" || status === "paused" || held?.includes("BrokerHeartbeat") || isCutOff(name);
  return [...brokers.values()].filter((node) => !node.fenced && isSilent(node)).map(({ name }) => name);
}

function Quorum({
  view,
  controllers,
  hasActive,
}: {
  view: View;
  controllers: readonly NodeState[];
  hasActive: boolean;
}) {
  const voters = controllers.filter(({ controller }) => controller !== "observer");
  const count = voters.filter((node) => node.status === "starting" || !isAway(node)).length;
  const values = { count, voters: voters.length, needs: Math.floor(voters.length / 2) + 1 };
  const rule = label("picture.quorum.alive", values);
  // Without a majority, the rule itself says why no controller is active.
  const texts =
    hasActive || count < values.needs
      ? [rule, label("picture.quorum.alive_short", values)]
      : [label("picture.quorum.alive_none_active", values), label("picture.quorum.none_active")];

  // On a phone, the row wraps.
  const width = view.plan.scrolls ? Infinity : view.plan.blockWidth;
  const isWide = width >= controllers.length * WIDE_BOX + RULE;
  const spare = width - controllers.length * (isWide ? WIDE_BOX : NARROW_BOX);
  return (
    <>
      <div class={classes("cv-quorum", spare >= TITLE_AND_RULE && !view.plan.density && "cv-one-line")}>
        <small class="strong">{label("picture.controllers")}</small>
        <small class={classes("cv-rule", hasActive && count >= values.needs ? "edge" : "bad")} title={rule}>
          {fitting(spare / SMALL / RULE_DENSITY, ...texts) || texts.at(-1)}
        </small>
      </div>
      {controllers.map((node) => (
        <Controller
          key={node.name}
          {...{ view, node, isWide }}
          title={`${node.controller === "active" ? "★ " : ""}${node.id}`}
        />
      ))}
    </>
  );
}

function Controller({ view, node, title, isWide }: { view: View; node: NodeState; title: string; isWide: boolean }) {
  const { name, status, controller: role = "voter" } = node;
  const troubles = troublesOf({ ...node, fenced: false }, view);
  const trouble = statusText(status) || troubles[0];
  const timer = isWide && !node.broker ? timerOf(view, name) : undefined;
  const rack = view.parts.has("racks") && !node.broker && node.rack && label("picture.rack.named", { rack: node.rack });
  const remark =
    isWide && timer === undefined && (role === "observer" ? label("picture.controller.observer_short") : rack);
  // The symbol of a status stands for its word, so that the id stays whole.
  const note = trouble && (isWide && timer === undefined ? trouble : fitting(1.3, trouble.split(" ")[0], "!"));
  return (
    <div
      class={classes("cv-box cv-controller", `cv-${role}`, `cv-${status}`, view.cutOff.has(name) && "cv-cut-off")}
      data-controller={name}
      data-place={role === "active" ? "controller" : undefined}
    >
      <Actor view={view} name={name} about={[label(ROLES[role]), statusWord(status), rack, ...troubles]}>
        <b data-place={node.broker ? undefined : name}>{title}</b>{" "}
        <small class={classes("cv-note", note && "bad strong")}>{note || remark}</small>
        {timer !== undefined && (
          <small>
            <Timer view={view} timer={timer} />
          </small>
        )}
      </Actor>
    </div>
  );
}
