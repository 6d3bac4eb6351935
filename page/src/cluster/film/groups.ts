/** The state and the committed offsets of each group at any time. */

import { rows } from "../../film/columns.ts";
import type { Run } from "../../run/run.ts";
import type { Micros } from "../../run/spans.ts";
import type { GroupState, PartitionState } from "../state.ts";
import { deliveriesOf } from "./deliveries.ts";
import { offsetsPartitionAt } from "./mechanism.ts";
import type { Processes } from "./processes.ts";
import { countUntil, groupBy, latest } from "./series.ts";

export class Groups {
  private readonly all;

  constructor(
    private readonly run: Run,
    processes: Processes,
  ) {
    const { film } = run;
    const nameOf = ({ group }: { group: number }) => film.groups?.[group];
    const commits = groupBy(rows(film.commits), nameOf);
    const removals = groupBy(rows(film.removed_commits), nameOf);
    const coordinators = groupBy(rows(film.coordinators), nameOf);
    const changes = film.facts.filter(({ kind }) => kind === "group");
    const states = groupBy(changes, ({ group }) => group);
    const names = new Set([...film.clients.map(({ group }) => group), ...states.keys(), ...commits.keys()]);
    this.all = [...names].flatMap((name) => {
      if (name === undefined || name === null) return [];
      const clients = film.clients.filter(({ group }) => group === name);
      return {
        name,
        cluster: film.nodes.find(({ cluster }) => cluster !== undefined && name.startsWith(`${cluster}/`))?.cluster,
        isDeclared: clients.length > 0,
        states: states.get(name),
        commits: groupBy(commits.get(name) ?? [], ({ partition }) => partition),
        removals: removals.get(name) ?? [],
        coordinators: coordinators.get(name),
        // A transactional client reads again what it has aborted, which repeats nothing.
        ...deliveriesOf(
          run,
          processes,
          clients.flatMap(({ kind, processes }) => (kind === "consumer" ? processes : [])),
        ),
      };
    });
  }

  /** Returns the groups of the scenario's clients, and the others while they have members or offsets. */
  at(at: Micros, partitions: ReadonlyMap<number, PartitionState>): GroupState[] {
    return this.all.flatMap((group) => {
      const removals = group.removals.filter((removal) => removal.at <= at);
      const committed: GroupState["committed"][number][] = [];
      group.commits.forEach((commits, index) => {
        const commit = latest(commits, at);
        const partition = partitions.get(index);
        if (commit === undefined || partition === undefined) return;
        if (removals.some((gone) => gone.at > commit.at && [index, -1].includes(gone.partition))) return;
        committed.push({ partition: partition.name, offset: commit.offset });
      });
      const state = latest(group.states, at)?.state ?? "Empty";
      if (!group.isDeclared && committed.length === 0 && (state === "Empty" || state === "Dead")) return [];
      return {
        name: group.name,
        cluster: group.cluster,
        state,
        coordinator: this.run.film.processes[latest(group.coordinators, at)?.process ?? -1],
        offsetsPartition: offsetsPartitionAt(this.run.film, group.name, at),
        committed,
        repeated: countUntil(group.repeated, at),
        skipped: countUntil(group.skipped, at),
      };
    });
  }
}
