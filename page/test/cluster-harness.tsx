/** A page with nothing but the cluster view, for browser tests. */

import { render } from "preact";
import { isPlainAct, type MenuAct } from "../src/cluster/acts.ts";
import { ClusterView } from "../src/cluster/cluster-view.tsx";
import type { ClusterState, RecordState } from "../src/cluster/state.ts";
import { largeCluster, withLetters } from "./cluster-states.ts";

export interface Shown {
  readonly brokers: number;
  readonly partitions: number;
  readonly record?: RecordState;
  /** Makes it a session with these messages in each log, as letters. */
  readonly letters?: readonly string[];
  readonly changes?: Partial<ClusterState>;
}

export interface Harness {
  show(shown: Shown): void;
  readonly acts: MenuAct[];
}

const harness: Harness = {
  acts: [],
  show({ brokers, partitions, record, letters, changes }) {
    const cluster = largeCluster(brokers, partitions, record);
    const state = { ...(letters === undefined ? cluster : withLetters(cluster, letters)), ...changes };
    const can = (act: MenuAct) => letters !== undefined || (isPlainAct(act) && act.kind !== "power_loss");
    render(<ClusterView samples={[state]} state={state} onAct={(act) => harness.acts.push(act)} can={can} />, document.querySelector("main") as Element);
  },
};
Object.assign(globalThis, { harness });
