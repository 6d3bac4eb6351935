/** Playback controls: a slider on the linear time scale and its buttons. */

import type { Layout } from "../picture/layout.ts";
import { formatClock, formatDuration } from "../run/format.ts";
import { headlineOf } from "../run/headline.ts";
import type { Run } from "../run/run.ts";
import { currentSubject, goTo, playing, stepPlayhead, time } from "./state.ts";

export function Player({ run, layout }: { run: Run; layout: Layout }) {
  const { summary, warning } =
    currentSubject.value === null ? { summary: "", warning: "" } : headlineOf(run, currentSubject.value, time.value);
  const track = { left: `${layout.x0}px`, width: `${layout.x1 - layout.x0}px` };
  return (
    <div class={`player ${layout.narrow ? "narrow" : ""}`}>
      <div class="play">
        <Button label={playing.value ? "Pause" : "Play"} press={() => (playing.value = !playing.value)}>
          {playing.value ? "M3 2h4v14H3zM11 2h4v14h-4z" : "M3 1l13 8-13 8z"}
        </Button>
        <output>{formatClock(time.value)}</output>
      </div>
      <div class="track" style={track}>
        <input
          type="range"
          aria-label="Time"
          aria-valuetext={`${formatClock(time.value)}. ${summary} ${warning}`}
          min={0}
          max={layout.axis.knots[layout.axis.knots.length - 1]}
          step={1000}
          value={time.value}
          onInput={(event) => {
            playing.value = false;
            goTo(Number(event.currentTarget.value));
          }}
        />
      </div>
      <div class="steps" style={layout.narrow ? {} : { left: `${layout.x1 + layout.em * 1.2}px` }}>
        <Button label="Back to the decisive moment before" press={() => stepPlayhead(false, false)}>
          M14 1L4 9l10 8zM2 1h2v16H2z
        </Button>
        <Button label="On to the next decisive moment" press={() => stepPlayhead(true, false)}>
          M4 1l10 8-10 8zM14 1h2v16h-2z
        </Button>
        <span class="soft">of {formatDuration(run.end)}</span>
      </div>
    </div>
  );
}

function Button({ label, press, children }: { label: string; press: () => void; children: string }) {
  return (
    <button type="button" class="icon" aria-label={label} title={label} onClick={press}>
      <svg viewBox="0 0 18 18" aria-hidden="true">
        <path d={children} />
      </svg>
    </button>
  );
}
