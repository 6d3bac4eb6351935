/** Draws what is on its way, over the scene. Screen readers get the stops, and not the motion. */

import { useRef } from "preact/hooks";
import { LetterChip } from "../cluster/chip.tsx";
import { label } from "../labels.ts";
import { instant } from "./motion.ts";
import type { Move } from "./moves.ts";

/** The share of its way after which a dropped move is crossed out, and fades. */
const DROPPED_AFTER = 0.5;
/** A flight between logs or between controllers bends by this share of its length, so that it covers none on its way. */
const BEND = 0.45;

export function Flights() {
  const layer = useRef<HTMLDivElement>(null);
  const { flights = [], countdown = null } = instant.value ?? {};

  return (
    <div class="flights" ref={layer} aria-hidden="true">
      {flights.map(({ move, progress }, index) => {
        const point = layer.current === null ? null : pointOf(layer.current, move, progress);
        if (point === null) return null;
        const isGone = move.isDropped === true && progress > DROPPED_AFTER;
        const opacity = isGone ? Math.min(1, (3 * (1 - progress)) / (1 - DROPPED_AFTER)) : 1;
        const style = { left: `${point.x}px`, top: `${point.y}px`, opacity };
        return (
          <div key={index} class="flight" data-kind={move.kind} style={style}>
            <Cargo move={move} />
            {isGone && <span class="gone">✕</span>}
          </div>
        );
      })}
      {countdown !== null && (
        <div class="countdown">◷ {label("watch.seconds", { seconds: Math.ceil(countdown / 1e6) })}</div>
      )}
    </div>
  );
}

function Cargo({ move: { kind, letter } }: { move: Move }) {
  if (kind === "ack") return <span class="word">✓ {letter?.label}</span>;
  if (kind === "heartbeat") return <span class="word">♥</span>;
  if (kind !== "send" && kind !== "copy" && kind !== "read")
    return <span class="word">{label(`watch.flight_${kind}`, { message: letter?.label ?? "" })}</span>;
  if (letter === undefined) return <span class="word">{label("watch.flight_send")}</span>;
  return <LetterChip chip={{ letter, state: kind === "read" ? "settled" : "pending" }} />;
}

/** Returns null if an end of the move is not drawn, as a hidden controller is not. */
function pointOf(layer: HTMLElement, move: Move, progress: number): { x: number; y: number } | null {
  const origin = layer.getBoundingClientRect();
  const find = (place = "") => layer.parentElement?.querySelector(`[data-place="${CSS.escape(place)}"]`);
  const centreOf = (place: string) => {
    // A narrow screen leaves out links and old cells. The second word of their place is their broker.
    const box = (find(place) ?? find(place.split(" ")[1]))?.getBoundingClientRect();
    return box && { x: box.x + box.width / 2 - origin.x, y: box.y + box.height / 2 - origin.y };
  };
  const from = centreOf(move.from);
  const to = centreOf(move.to);
  if (from === undefined || to === undefined) return null;

  const way = move.isDropped ? Math.min(progress, DROPPED_AFTER) : progress;
  const eased = way * way * (3 - 2 * way);
  const bend = Math.sin(Math.PI * eased) * BEND;
  const isBetweenLogs = move.fetcher !== undefined && move.fetcher !== move.from && move.fetcher !== move.to;
  const isBetweenControllers = move.kind === "candidacy" || move.kind === "vote";
  return {
    x: from.x + (to.x - from.x) * eased + (isBetweenLogs ? bend * Math.abs(to.y - from.y) : 0),
    y: from.y + (to.y - from.y) * eased - (isBetweenControllers ? (bend * Math.abs(to.x - from.x)) / 2 : 0),
  };
}
