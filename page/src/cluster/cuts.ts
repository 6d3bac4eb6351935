/** Groups the faults of single links into cuts with two sides. */

import { label } from "../labels.ts";
import type { ClusterState, LinkFault, NodeState } from "./state.ts";
import { listSome } from "./text.ts";

export interface Cut {
  readonly kind: LinkFault["kind"];
  readonly oneWay: boolean;
  readonly from: readonly string[];
  readonly to: readonly string[];
}

export function cutsOf(links: readonly LinkFault[]): Cut[] {
  const bySender = new Map<string, Cut & { to: string[] }>();
  for (const { kind, oneWay = false, from, to } of links) {
    const key = JSON.stringify([kind, oneWay, from]);
    if (!bySender.has(key)) bySender.set(key, { kind, oneWay, from: [from], to: [] });
    bySender.get(key)?.to.push(to);
  }
  const cuts = new Map<string, Cut>();
  for (const cut of bySender.values()) {
    const key = JSON.stringify([cut.kind, cut.oneWay, cut.to.toSorted()]);
    cuts.set(key, { ...cut, from: [...(cuts.get(key)?.from ?? []), ...cut.from] });
  }
  return [...cuts.values()].sort((a, b) => a.kind.localeCompare(b.kind));
}

/**
 * Returns the names on the smaller side of each cut. Equal sides are both cut off, unless only one of them can go on
 * working, because it has both nodes and clients.
 */
export function cutOff(cuts: readonly Cut[], nodes: readonly NodeState[]): Set<string> {
  const isNode = (name: string) => nodes.some((node) => node.name === name);
  const canWork = (side: readonly string[]) => side.some(isNode) && !side.every(isNode);
  const smaller = ({ from, to }: Cut) => {
    const order = from.length - to.length || Number(canWork(from)) - Number(canWork(to));
    return [...(order <= 0 ? from : []), ...(order >= 0 ? to : [])];
  };
  return new Set(cuts.filter(({ kind }) => kind === "cut").flatMap(smaller));
}

export function describeCut({ kind, oneWay, from, to }: Cut, nodes: readonly NodeState[]): string {
  const ends = [...from, ...to];
  const isBetweenAllNodes =
    ends.length === nodes.length && nodes.every(({ name, cluster }) => cluster === undefined && ends.includes(name));
  const side = (names: readonly string[]) => {
    const isRest = names.length > 2 && names.length > Math.min(from.length, to.length) && isBetweenAllNodes;
    if (isRest) return label("picture.caption.other_nodes");
    const brokers = nodes.filter(({ broker }) => broker);
    const isEveryBroker =
      names.length > 2 && names.length === brokers.length && brokers.every(({ name }) => names.includes(name));
    if (isEveryBroker) return label("picture.caption.all_brokers");

    const clusters = [...new Set(nodes.flatMap(({ cluster }) => cluster ?? []))];
    const members = (cluster: string) => nodes.filter((node) => node.cluster === cluster).map(({ name }) => name);
    const whole = clusters.filter((cluster) => members(cluster).every((name) => names.includes(name)));
    const covered = new Set(whole.flatMap(members));
    return listSome([...whole, ...names.filter((name) => !covered.has(name))], 3);
  };
  const sides = { from: side(from), to: side(to) };
  if (kind === "slow") return label(oneWay ? "picture.caption.slow_one_way" : "picture.caption.slow", sides);
  return label(oneWay ? "picture.caption.cut_one_way" : "picture.caption.cut", sides);
}

/** Returns the fault between a broker and the active controller. While none is active, all controllers must share it. */
export function controllerLinkOf({ nodes, links }: ClusterState, broker: string): LinkFault["kind"] | undefined {
  const active = nodes.filter(({ controller }) => controller === "active");
  const controllers = active.length > 0 ? active : nodes.filter(({ controller }) => controller !== undefined);
  const own = links.filter(({ from, to }) => from === broker || to === broker);
  const affects = (kind: string, name: string) =>
    name !== broker && own.some((link) => link.kind === kind && (link.from === name || link.to === name));
  return (["cut", "slow"] as const).find((kind) => controllers.every(({ name }) => affects(kind, name)));
}

/** Returns true for a client that has a link to no broker, in either direction. */
export function isIsolated({ nodes, links }: ClusterState, client: string): boolean {
  const cuts = links.filter(
    ({ kind, oneWay, from, to }) => kind === "cut" && !oneWay && (from === client || to === client),
  );
  return nodes.every(({ name, broker }) => !broker || cuts.some(({ from, to }) => from === name || to === name));
}
