/** The tab Try, and the parts that it shares with Type and Check. */

import { label } from "../labels.ts";
import type { Input } from "../play/connection.ts";
import { SessionControls } from "../play/controls.tsx";
import type { Session } from "../play/session.ts";
import { rulesOf } from "./chapter.ts";
import { NextButton, Panel, Prose, Sign } from "./frame.tsx";
import { MovingScene } from "./moving-scene.tsx";
import { type Narration, narrateTurn } from "./narration.ts";
import { afterTab } from "./navigation.ts";
import { stopsOf } from "./stops.ts";
import { type Desk, enter, hasChosenCluster, hasOwnStart, reshape, startAgain } from "./tabs.ts";

export function TryView({ desk }: { desk: Desk }) {
  const { chapter, session } = desk;
  const written = hasOwnStart(desk) ? chapter.try : null;
  const invitation = { headline: written?.show || label("try.invitation"), note: written?.note || label("try.note") };
  const answer = answerOf(session);

  const footer = (
    <>
      <div>
        <RestartButtons desk={desk} />
      </div>
      <p class="aside">{answer !== null && <Prose text={invitation.note} />}</p>
      <div>
        <NextButton next={afterTab(desk)} />
      </div>
    </>
  );
  const controls = (
    <SessionControls session={session} rules={rulesOf(chapter, "try")} chapter={chapter} onReshape={reshape} />
  );
  return (
    <Panel {...(answer ?? invitation)} refusal={session.refusal.value} foot={controls} footer={footer}>
      <SessionScene desk={desk} />
    </Panel>
  );
}

/** Returns the words that answer the last click, if there was one. */
export function answerOf(session: Session): Narration | null {
  const turn = session.turn.value;
  return turn && narrateTurn(turn, session.news.value, session.state.value.end);
}

export function SessionScene({ desk }: { desk: Desk }) {
  const { chapter, tab, origin, session } = desk;
  const state = session.state.value;
  const act = (...inputs: Input[]) => session.perform(inputs);
  // A click can bring up anything that the lesson explains, so only what is hidden at all stops stays hidden.
  const stops = origin === null || hasChosenCluster(desk) ? [] : stopsOf(origin.run);
  const hidden = stops.at(0)?.hidden.filter((part) => stops.every((stop) => stop.hidden.includes(part))) ?? [];

  return (
    <MovingScene
      run={state}
      at={state.end}
      hidden={hidden}
      drawn={chapter.drawn}
      controls={{ ...rulesOf(chapter, tab), act }}
    />
  );
}

/** `isDue` makes "Start again" stand out. */
export function RestartButtons({ desk, isDue = false }: { desk: Desk; isDue?: boolean }) {
  return (
    <>
      <button type="button" class={isDue ? "main" : "quiet"} data-control="restart" onClick={startAgain}>
        <Sign text="↻ " />
        {label("try.start_again")}
      </button>
      {!hasOwnStart(desk) && (
        <button
          type="button"
          class={desk.tab === "type" && desk.chapter.type?.length ? "main" : "quiet"}
          data-control="own_cluster"
          onClick={() => enter(desk)}
        >
          {label(desk.tab === "type" ? "type.own_cluster" : "try.own_cluster")}
        </button>
      )}
    </>
  );
}
