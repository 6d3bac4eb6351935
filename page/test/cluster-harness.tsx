/** A page with nothing but the cluster view, for browser tests. */

import { render } from "preact";
import { isPlainAct, type MenuAct } from "../src/cluster/acts.ts";
import { ClusterView } from "../src/cluster/cluster-view.tsx";
import type { ClusterState, RecordState } from "../src/cluster/state.ts";
import { largeCluster } from "./cluster-states.ts";

export interface Shown {
  readonly brokers: number;
  readonly partitions: number;
  readonly record?: RecordState;
  readonly changes?: Partial<ClusterState>;
}

export interface Harness {
  show(shown: Shown): void;
  readonly acts: MenuAct[];
}

const harness: Harness = {
  acts: [],
  show({ brokers, partitions, record, changes }) {
    const state = { ...largeCluster(brokers, partitions, record), ...changes };
    const can = (act: MenuAct) => isPlainAct(act) && act.kind !== "power_loss";
    render(<ClusterView state={state} onAct={(act) => harness.acts.push(act)} can={can} />, document.querySelector("main") as Element);
  },
};
Object.assign(globalThis, { harness });
