/** The groups of the menu of labs. A test checks that they are those of docs/reference/labs.md, in the same order. */

export const LAB_GROUPS: readonly { readonly heading: string; readonly labs: readonly string[] }[] = [
  {
    heading: "Brokers and replicas",
    labs: [
      "kill-broker-1",
      "stop-broker-1",
      "single-broker",
      "min-isr",
      "slow-follower",
      "preferred-leader-returns",
      "preferred-leaders-return",
      "failover-at-1000-per-second",
      "rack-reads-from-follower",
    ],
  },
  {
    heading: "Lost messages",
    labs: ["acks-1-loses", "unclean-election", "truncation", "zombie-leader", "power-loss", "retention-by-age"],
  },
  { heading: "Controllers", labs: ["quorum-of-three", "quorum-grows"] },
  {
    heading: "Consumers",
    labs: [
      "new-group-starts-at-the-end",
      "consumer-group-of-two",
      "more-consumers-than-partitions",
      "lag-grows-and-shrinks",
      "coordinator-fails-over",
      "at-most-once",
      "at-least-once",
    ],
  },
  {
    heading: "Producers, keys and transactions",
    labs: ["keys-and-order", "sticky-partitioner", "hot-key", "idempotent-producer", "transaction-torn"],
  },
  {
    heading: "Changes to a topic",
    labs: ["grow-partitions", "compacted-topic", "reassign-under-load", "throttled-reassignment"],
  },
  { heading: "Security", labs: ["password-changes", "denied-producer", "followers-lose-cluster-action"] },
  {
    heading: "Two data centres",
    labs: [
      "mirror-is-not-identical",
      "mirror-failover",
      "mirror-planned-failover",
      "mirror-failback",
      "mirror-loop",
      "stretched-cluster",
    ],
  },
];

const OTHER_HEADING = "Other scenarios";

export interface MenuGroup<Entry> {
  readonly heading: string;
  readonly entries: readonly Entry[];
}

/** Sorts entries into the groups that have any. Scenarios of no group come last, in their given order. */
export function groupLabs<Entry extends { readonly name: string }>(entries: readonly Entry[]): MenuGroup<Entry>[] {
  const groups = LAB_GROUPS.map(({ heading, labs }) => ({
    heading,
    entries: labs.flatMap((lab) => entries.filter(({ name }) => name === lab)),
  }));
  const others = entries.filter(({ name }) => !LAB_GROUPS.some(({ labs }) => labs.includes(name)));

  return [...groups, { heading: OTHER_HEADING, entries: others }].filter(({ entries }) => entries.length > 0);
}

/** Returns the text of a menu entry. The name comes first, because the manual and the command line use it. */
export function menuLabel({ name, title }: { readonly name: string; readonly title: string }): string {
  return title === "" || title === name ? name : `${name}: ${title}`;
}
