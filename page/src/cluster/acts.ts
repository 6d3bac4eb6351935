/** The faults and repairs that are possible for a node, a rack or a client. */

import { label } from "../labels.ts";
import type { Act, ClusterState, NodeState, SessionAct, Status } from "./state.ts";

export type MenuAct = Act | SessionAct;

const SESSION_KINDS: readonly string[] = [
  "cut_from_nodes",
  "cut_responses",
  "slow",
  "wipe",
  "heal_link",
  "hold",
  "release",
];
const RACK_PREFIX = "rack:";

const ACTS_BY_STATUS = {
  running: ["kill", "stop", "power_loss", "pause"],
  starting: ["kill", "power_loss"],
  stopping: ["kill", "power_loss"],
  paused: ["resume", "kill", "power_loss"],
  dead: ["start"],
  stopped: ["start"],
} as const satisfies Record<Status, readonly Act["kind"][]>;

const BROKER_REQUESTS = ["Fetch", "BrokerHeartbeat", "AlterPartition"];
const CONTROLLER_REQUESTS = ["Fetch", "Vote"];

/** What can be done to a command that runs in the background. It has no host of its own, and no second start. */
const ACTS_ON_COMMANDS: readonly string[] = ["kill", "stop", "pause", "resume"];

export const rackTarget = (rack: string) => RACK_PREFIX + rack;

/** Returns a target's name in the lesson's language. */
export function nameOfTarget(target: string): string {
  return target.startsWith(RACK_PREFIX)
    ? label("picture.rack.named", { rack: target.slice(RACK_PREFIX.length) })
    : target;
}

/** Returns true for an act that a branch of a run and a real cluster take too. */
export function isPlainAct(act: MenuAct): act is Act {
  return !SESSION_KINDS.includes(act.kind) && !act.target.startsWith(RACK_PREFIX);
}

/** Returns false for an act that needs the host of a command. `hosts` are the nodes and the scenario's clients. */
export function suitsHosts(act: MenuAct, hosts: readonly { readonly name: string }[]): boolean {
  const hasHost = (target: string) => target.startsWith(RACK_PREFIX) || hosts.some(({ name }) => name === target);
  if (!hasHost(act.target)) return ACTS_ON_COMMANDS.includes(act.kind);
  return !("other" in act) || hasHost(act.other);
}

function clientsOf({ producers, consumers, others = [] }: ClusterState) {
  return [...producers, ...consumers, ...others];
}

/** Returns the nodes, clients and racks that have an act which `can` allows. */
export function targetsOf(state: ClusterState, can: (act: MenuAct) => boolean): string[] {
  // The status nearly always decides, which saves a list of cuts for every pair.
  const hasAct = (target: string, status: Status) =>
    can({ kind: ACTS_BY_STATUS[status][0], target }) || possibleActs(state, target).some(can);
  const processes = [...state.nodes, ...clientsOf(state)].filter(({ name, status }) => hasAct(name, status));
  const racks = new Set(state.nodes.flatMap(({ rack }) => (rack === undefined ? [] : rackTarget(rack))));
  return [...processes.map(({ name }) => name), ...[...racks].filter((rack) => rackActs(state, rack).some(can))];
}

export function possibleActs(state: ClusterState, target: string): MenuAct[] {
  const node = state.nodes.find(({ name }) => name === target);
  const process = node ?? clientsOf(state).find(({ name }) => name === target);
  if (process === undefined) return rackActs(state, target);

  const links = state.links.filter(({ from, to }) => from === target || to === target);
  const cut = new Set(links.flatMap(({ kind, oneWay, from, to }) => (kind === "cut" && !oneWay ? [from, to] : [])));
  const all = new Set([...state.nodes, ...(node === undefined ? [] : clientsOf(state))].map(({ name }) => name));
  const peers = [...all].filter((other) => other !== target);
  const reachable = peers.filter((other) => !cut.has(other));
  const isLinkedNode = node !== undefined && state.nodes.some(({ name }) => reachable.includes(name));

  const acts: (MenuAct | false)[] = [
    ...ACTS_BY_STATUS[process.status].map((kind) => (node !== undefined || kind !== "power_loss") && { kind, target }),
    node !== undefined && { kind: "wipe", target },
    links.length > 0 && { kind: "heal", target },
    isLinkedNode && { kind: "cut_from_nodes", target },
    reachable.length > 0 && { kind: "isolate", target },
    node === undefined && links.length === 0 && { kind: "cut_responses", target },
    isLinkedNode && node.broker && { kind: "slow", target },
    ...(node === undefined ? [] : requestActs(state, node)),
    ...peers.map((other): MenuAct => ({ kind: cut.has(other) ? "heal_link" : "cut", target, other })),
  ];
  return acts.filter((act) => act !== false);
}

function requestActs({ nodes }: ClusterState, { name: target, broker, controller, held = [] }: NodeState): MenuAct[] {
  const hasPeers = controller !== undefined && nodes.some((other) => other.controller && other.name !== target);
  const apis = new Set([...(broker ? BROKER_REQUESTS : []), ...(hasPeers ? CONTROLLER_REQUESTS : []), ...held]);
  return [...apis].map((api) => ({ kind: held.includes(api) ? "release" : "hold", target, api }));
}

function rackActs({ nodes, links }: ClusterState, target: string): MenuAct[] {
  const members = nodes.filter(({ rack }) => rack !== undefined && rackTarget(rack) === target);
  if (members.length === 0) return [];

  const kinds = new Set(members.flatMap(({ status }) => ACTS_BY_STATUS[status]));
  const hasFaultyLink = members.some(({ name }) => links.some(({ from, to }) => from === name || to === name));
  const linkKinds = [...(hasFaultyLink ? (["heal"] as const) : []), "cut_from_nodes", "isolate"] as const;
  return [...kinds, ...linkKinds].map((kind) => ({ kind, target }));
}
