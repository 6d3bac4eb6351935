/** The status of processes, the roles of nodes and the faults of the network at any time. */

import { isInForce } from "../../film/details.ts";
import type { Film } from "../../film/format.ts";
import type { Run } from "../../run/run.ts";
import { type Micros, spanAt } from "../../run/spans.ts";
import type { LinkFault, NodeState, Status } from "../state.ts";
import { heldRequestsAt } from "./mechanism.ts";
import { groupBy, latest } from "./series.ts";

const STATUS_AFTER: Readonly<Record<string, Status>> = {
  started: "starting",
  running: "running",
  resumed: "running",
  asked_to_stop: "stopping",
  paused: "paused",
  exited: "stopped",
  killed: "dead",
  power_lost: "dead",
  halted: "dead",
  open_failed: "dead",
};

/** The host on which commands run. */
const LAB = "lab";

export function isDown(status: Status): boolean {
  return status === "dead" || status === "stopped";
}

export class Processes {
  private readonly changes;
  private readonly fences;
  private readonly indexes;
  private readonly declared;

  constructor(private readonly run: Run) {
    const { facts, processes, nodes, clients } = run.film;
    const changes = facts.flatMap(({ at, kind, who, event = "" }) =>
      kind === "process" && event in STATUS_AFTER ? [{ at, who, event, status: STATUS_AFTER[event] }] : [],
    );
    this.changes = groupBy(changes, ({ who }) => who);
    const fences = facts.filter(({ kind }) => kind === "fenced" || kind === "unfenced");
    this.fences = groupBy(fences, ({ cluster, broker }) => `${cluster} ${broker}`);
    this.indexes = new Map(processes.map((name, index) => [name, index]));
    this.declared = new Set([...nodes.map(({ name }) => name), ...clients.flatMap(({ processes }) => processes)]);
  }

  indexOf(name: string): number {
    return this.indexes.get(name) ?? -1;
  }

  /** Returns true for a process that a step has started, such as a console producer. */
  isCommand(name: string): boolean {
    return !this.declared.has(name);
  }

  statusAt(name: string, at: Micros): Status {
    return latest(this.changes.get(name), at)?.status ?? "stopped";
  }

  /** Returns the time of the last change of status. */
  changedAt(name: string, at: Micros): Micros {
    return latest(this.changes.get(name), at)?.at ?? 0;
  }

  /** Returns the times at which a process ended. */
  endsOf(name: string): { at: Micros }[] {
    return (this.changes.get(name) ?? []).filter(({ status }) => isDown(status));
  }

  nodesAt(at: Micros): NodeState[] {
    const { nodes, faults = [] } = this.run.film;
    const inForce = faults.filter((fault) => isInForce(fault, at));
    return nodes.map((node) => ({
      name: node.name,
      id: node.id,
      cluster: node.cluster,
      rack: node.rack ?? undefined,
      broker: node.roles.includes("broker"),
      controller: node.roles.includes("controller") ? this.controllerRole(node, at) : undefined,
      status: this.statusAt(node.name, at),
      lostPower: latest(this.changes.get(node.name), at)?.event === "power_lost",
      fenced: latest(this.fences.get(`${node.cluster} ${node.id}`), at)?.kind === "fenced",
      faults: inForce.filter(({ process }) => process === node.name).map(({ text }) => text),
      held: heldRequestsAt(this.run.film, node.name, at),
    }));
  }

  private controllerRole({ name, id, cluster }: Film["nodes"][number], at: Micros): NodeState["controller"] {
    const quorum = this.run.quorums.find((quorum) => quorum.cluster === (cluster ?? ""));
    if (quorum !== undefined && spanAt(quorum.leaders, at).value === name) return "active";
    const voters = this.run.film.voters?.findLast((change) => change.cluster === cluster && change.at <= at)?.voters;
    return voters === undefined || voters.includes(id) ? "voter" : "observer";
  }

  /** Returns the faults of the links between the processes that are shown. */
  linksAt(at: Micros, shown: ReadonlySet<string>): LinkFault[] {
    const commands = () => [...shown].filter((name) => this.isCommand(name));
    const visible = (hosts: readonly string[]) =>
      hosts.flatMap((host) => (host === LAB ? commands() : shown.has(host) ? [host] : []));
    return (this.run.film.links ?? [])
      .filter((link) => isInForce(link, at))
      .flatMap(({ kind, one_way: oneWay, ...sides }) => {
        const others = visible(sides.to);
        return visible(sides.from).flatMap((from) => others.map((to) => ({ from, to, kind, oneWay })));
      });
  }
}
