/** Snapshots for tests of the cluster view. */

import type { ClusterState, RecordState } from "../src/cluster/state.ts";

/** Returns a cluster whose second broker is dead and out of every ISR. */
export function largeCluster(brokers: number, partitions: number, record: RecordState = { key: "k" }): ClusterState {
  const ids = Array.from({ length: brokers }, (_, index) => index + 1);
  return {
    nodes: [
      ...ids.map((id) => ({ name: `broker-${id}`, id, broker: true, status: id === 2 ? "dead" : "running" }) as const),
      { name: "controller-101", id: 101, broker: false, controller: "active", status: "running" },
    ],
    partitions: Array.from({ length: partitions }, (_, number) => {
      const replicas = [0, 1, 2].map((index) => ids[(number + index) % brokers]);
      const isr = replicas.filter((id) => id !== 2);
      const log = { start: 0, end: 100, recordAt: () => record };
      const state = { name: `orders-${number}`, topic: "orders", leader: isr[0], epoch: 0, isr, highWatermark: 100 };
      return { ...state, replicas: replicas.map((broker) => ({ broker, log })) };
    }),
    producers: [{ name: "shop", status: "running", acknowledged: 100, waiting: 0, failed: 0, lost: 0 }],
    consumers: [],
    groups: [],
    links: [],
  };
}

/** Gives every log the same committed letters, and every broker a rack of its own. */
export function withLetters(state: ClusterState, names: readonly string[]): ClusterState {
  const cells = names.map(
    (name, offset) =>
      ({ letter: { name, label: name, colour: 0, key: null }, state: "settled", offset, epoch: 0 }) as const,
  );
  const log = { start: 0, end: names.length };
  return {
    ...state,
    hasLetters: true,
    nodes: state.nodes.map((node) => (node.broker ? { ...node, rack: `r${node.id}` } : node)),
    partitions: state.partitions.map((partition) => ({
      ...partition,
      minIsr: 2,
      highWatermark: log.end,
      room: { cells: log.end, dropped: 0, labelLength: names[0].length, keyLength: 0 },
      replicas: partition.replicas.map(({ broker }) => ({ broker, log, letters: { cells, dropped: [] } })),
    })),
    producers: state.producers.map((it) => ({ ...it, letters: { acknowledged: cells, waiting: [], failed: [] } })),
  };
}
