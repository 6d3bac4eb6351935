/** What all components of one drawing share. */

import type { Parts } from "./parts.ts";
import type { Plan } from "./plan.ts";
import type { ClusterState } from "./state.ts";

export interface Actions {
  /** The nodes, racks and clients for which some act is possible. */
  readonly targets: readonly string[];
  /** The target whose menu is open. */
  readonly opened: string | undefined;
  toggle(name: string, button: HTMLElement): void;
}

export interface View {
  readonly state: ClusterState;
  readonly plan: Plan;
  readonly parts: Parts;
  /** The names on the smaller side of each cut. */
  readonly cutOff: ReadonlySet<string>;
  readonly actions?: Actions;
}
