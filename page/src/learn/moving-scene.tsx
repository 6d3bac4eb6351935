/** The cluster view in the course: with letters if the run is small, with motion, and with a chapter's controls. */

import { type MenuAct, suitsHosts } from "../cluster/acts.ts";
import { ClusterView, type ClusterViewProps } from "../cluster/cluster-view.tsx";
import { type Parts, partsOf } from "../cluster/parts.ts";
import { pictureAt } from "../cluster/picture.ts";
import type { ClusterState } from "../cluster/state.ts";
import type { Input } from "../play/connection.ts";
import { memoize } from "../run/memoize.ts";
import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { Flights } from "./flights.tsx";
import { shownChange } from "./motion.ts";
import { stopsOf } from "./stops.ts";

/** What a student may do in the picture. A control is a value of a chapter's key `controls`. */
export interface Controls {
  readonly offers: (control: string) => boolean;
  readonly upFront?: (control: string) => boolean;
  readonly act: (...inputs: Input[]) => void;
}

/** An act needs one of its controls. */
const CONTROLS_OF: Readonly<Record<MenuAct["kind"], readonly string[]>> = {
  kill: ["kill"],
  stop: ["stop"],
  power_loss: ["power"],
  wipe: ["wipe"],
  start: ["kill", "stop", "power", "wipe"],
  pause: ["pause"],
  resume: ["pause"],
  cut: ["cut"],
  cut_from_nodes: ["cut"],
  cut_responses: ["cut"],
  isolate: ["cut"],
  slow: ["slow"],
  heal: ["cut", "slow"],
  heal_link: ["cut"],
  hold: ["hold"],
  release: ["hold"],
};

const REPAIRS: readonly MenuAct["kind"][] = ["start", "resume", "heal", "release"];

interface Props {
  readonly run: Run;
  /** The time that is shown while nothing moves. */
  readonly at: Micros;
  /** Values of a stop's keys `hide` and `draw`. */
  readonly hidden: readonly string[];
  readonly drawn?: readonly string[];
  /** Present if the run is a session. */
  readonly controls?: Controls;
}

/** Only the flights are drawn anew for each frame. The cluster is drawn when its picture changes. */
export function MovingScene({ run, at, hidden, drawn, controls }: Props) {
  return (
    <ClusterView
      state={pictureAt(run, shownChange.value ?? at)}
      parts={partsOf(run, drawn, hidden)}
      isMoving={shownChange.value !== null}
      {...(controls === undefined ? roomForStops(run) : menuOf(run, controls))}
    >
      <Flights />
    </ClusterView>
  );
}

/** Returns what all stops of a run draw, so that the picture keeps one layout for them. */
function roomForStops(run: Run): { samples: ClusterState[]; sampleParts: Parts } {
  return memoize(run, "room for stops", () => {
    const stops = stopsOf(run).filter(({ metric }) => metric === null);
    return {
      samples: stops.map(({ at }) => pictureAt(run, at)),
      sampleParts: new Set(stops.flatMap(({ drawn, hidden }) => [...partsOf(run, drawn, hidden)])),
    };
  });
}

function menuOf(session: Run, { offers, upFront = offers, act }: Controls): Partial<ClusterViewProps> {
  const hosts = [...session.nodes, ...session.clients];
  return {
    samples: memoize(session, "last picture", () => [pictureAt(session, session.end)]),
    onAct: act,
    can: (wanted) => CONTROLS_OF[wanted.kind].some(offers) && suitsHosts(wanted, hosts),
    // There is a single link for each other process, which would make the menu long.
    isUpFront: (wanted) =>
      REPAIRS.includes(wanted.kind) || (!("other" in wanted) && CONTROLS_OF[wanted.kind].some(upFront)),
  };
}
