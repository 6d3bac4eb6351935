/** The picture of a run, with what is in flight. */

import type { Run } from "../run/run.ts";
import type { Micros } from "../run/spans.ts";
import { Flights } from "./flights.tsx";
import { layoutOf } from "./layout.ts";
import { shownChange } from "./motion.ts";
import { pictureAt } from "./picture.ts";
import { type Controls, Scene } from "./scene.tsx";

interface MovingSceneProps {
  readonly run: Run;
  /** The time that is shown while nothing moves. */
  readonly at: Micros;
  readonly hidden: readonly string[];
  readonly drawn: readonly string[];
  readonly controls?: Controls;
}

/** Only the flights are drawn anew for each frame. The scene is drawn when its picture changes. */
export function MovingScene({ run, at, hidden, controls }: MovingSceneProps) {
  const picture = pictureAt(run, shownChange.value ?? at);
  return (
    <Scene
      picture={picture}
      isMoving={shownChange.value !== null}
      layout={layoutOf(run)}
      hidden={hidden}
      controls={controls}
    >
      <Flights />
    </Scene>
  );
}
