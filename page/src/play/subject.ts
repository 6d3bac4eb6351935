/** Chooses what free play shows. A lab opens on the point of its whole run; a session on what is wrong now. */

import { exists } from "../run/lifetime.ts";
import { nodeOf, type Partition, type Run, statusAt } from "../run/run.ts";
import { spanAt } from "../run/spans.ts";
import { type Subject, subjectsOf } from "../run/subject.ts";

/** Returns null for a cluster without partitions. */
export function presentSubject(run: Run): Subject | null {
  const isAway = (partition: Partition, id: number | null) => {
    const node = nodeOf(run, partition, id);
    return node === undefined || statusAt(node, run.end) !== "runs";
  };
  const weight = (partition: Partition) => {
    const now = spanAt(partition.history, run.end).value;
    if (!exists(now)) return -1;
    const { leader, replicas, isr } = now;
    const isHit = isr.length < replicas.length || replicas.some((id) => isAway(partition, id));
    // A partition whose leader has changed stays in view after it has recovered.
    const hasMoved = partition.history.some(({ value }) => exists(value) && value.leader !== leader);
    return 4 * Number(isAway(partition, leader)) + 2 * Number(isHit) + Number(hasMoved);
  };
  const weights = run.partitions.map(weight);
  const heaviest = weights.reduce((most, one) => Math.max(most, one), -1);
  if (heaviest < 0) return null;
  const isAwayController = ({ name, roles }: Run["film"]["nodes"][number]) =>
    roles.includes("controller") && run.nodes.some((node) => node.name === name && statusAt(node, run.end) !== "runs");
  const quorum = run.quorums.length === 1 ? subjectsOf(run).find(({ kind }) => kind === "quorum") : undefined;
  if (quorum !== undefined && heaviest < 2 && run.film.nodes.some(isAwayController)) return quorum;
  return { kind: "isr", partition: weights.indexOf(heaviest) };
}
