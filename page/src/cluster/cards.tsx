/** Draws the cards of clients and groups. */

import { label } from "../labels.ts";
import { Actor } from "./actor.tsx";
import { type Card, type CardLine, line } from "./card-contents.ts";
import { Shelf } from "./chip.tsx";
import { mostImportant } from "./health.ts";
import { SMALL } from "./offset-scale.ts";
import { type Plan, SIZES } from "./plan.ts";
import { CHAR_WIDTH, classes, clientTitle, shortenNumbered, statusText, statusWord } from "./text.ts";
import { Timer, timerOf } from "./timer.tsx";
import type { View } from "./view.ts";
import { portOf } from "./wires.tsx";

const MAX_NAME = 13;

function heightOf({ kind, text }: CardLine): number {
  if (kind === "alarm" || kind === "plain") return kind === "alarm" ? 1.3 : 1;
  return 0.9 * Math.ceil((text.length * CHAR_WIDTH * (text.includes("_") ? 1 : SMALL)) / (SIZES.cards - 1.2));
}

/** Returns the lines of each card that fit. Cards above each other share their room, and trouble gets it first. */
function fittingLines(cards: readonly Card[], { beside, cardLines }: Plan): CardLine[][] {
  const all = cards.map(({ status, lines }) => [
    ...line(status === "dead" || status === "paused" ? "reason" : "plain", status && statusText(status)),
    ...lines,
  ]);
  const rooms = beside ? [cards.length * (cardLines - 1)] : cards.map(() => cardLines - 0.6);
  const wanted = all.flatMap((lines, card) =>
    lines.map((line, index) => ({ line, room: beside ? 0 : card, rank: index + (line.kind === "plain" ? 10 : 0) })),
  );
  const kept = new Set<CardLine>();
  for (const { line, room } of wanted.sort((a, b) => a.rank - b.rank)) {
    rooms[room] -= heightOf(line);
    if (rooms[room] >= 0) kept.add(line);
  }
  return all.map((lines) => lines.filter((line) => kept.has(line)));
}

/** A long alarm shrinks to fit its card. */
const alarmStyle = (text: string) => `font-size:${Math.max(SMALL, Math.min(1.35, 14.5 / text.length)).toFixed(2)}em`;

/** Lets a name such as NOT_ENOUGH_REPLICAS wrap after its underscores. */
function breakable(text: string) {
  if (!text.includes("_")) return text;
  return text.split(/(?<=_)/).flatMap((part, index) => (index === 0 ? part : [<wbr key={index} />, part]));
}

/** Draws the cards of one side. */
export function Cards({ view, cards }: { view: View; cards: readonly Card[] }) {
  const { plan } = view;
  const isAlarming = ({ lines }: Card) => lines.some(({ kind }) => kind === "alarm");
  const shown = mostImportant(cards, plan.cards, isAlarming);
  const lines = fittingLines(shown, plan);
  return (
    <div
      class={classes("cv-cards", cards[0].isReader ? "cv-receivers" : "cv-senders")}
      style={`--per-row:${plan.cardsPerRow}`}
    >
      {shown.map((card, index) => (
        <CardBox
          key={`${card.status === undefined && card.tag} ${card.name}`}
          view={view}
          card={card}
          lines={lines[index]}
        />
      ))}
    </div>
  );
}

function CardBox({ view, card, lines }: { view: View; card: Card; lines: readonly CardLine[] }) {
  const { name, status, tag, shelves } = card;
  // Beside a time line, a card keeps the name that its lane has.
  const title = shelves === undefined ? name : clientTitle(name);
  const texts = card.lines.map(({ text }) => text);
  const timer = status && timerOf(view, name);
  const body = (
    <>
      <span class={classes("cv-title", title.length >= MAX_NAME && "cv-long")}>
        <b data-place={status && name}>
          {shelves === undefined && /-\d+$/.test(title) ? shortenNumbered(title, MAX_NAME) : title}
        </b>{" "}
        <small>{tag}</small>
      </span>
      {lines.map(({ kind, text }, line) => (
        <span key={line} class={`cv-${kind}`} style={kind === "alarm" ? alarmStyle(text) : ""}>
          {breakable(text)} {line === 0 && status !== "running" && <Timer view={view} timer={timer} />}
        </span>
      ))}
      {status === "running" && timer !== undefined && (
        <small>
          <Timer view={view} timer={timer} />
        </small>
      )}
    </>
  );
  if (status === undefined)
    return (
      <div class="cv-card cv-group" title={[name, ...texts].join(", ")}>
        {body}
      </div>
    );

  const isCutOff = view.cutOff.has(name);
  return (
    <section
      aria-label={shelves && label(card.isReader ? "picture.consumer.named" : "picture.producer.named", { name })}
      class={classes("cv-box cv-client", `cv-${status}`, isCutOff && "cv-cut-off")}
      data-client={name}
      data-status={status}
      data-port={portOf(name)}
    >
      <Actor
        view={view}
        name={name}
        class="cv-card"
        about={[tag, statusWord(status), isCutOff && label("picture.link.is_cut"), ...texts]}
      >
        {body}
      </Actor>
      {shelves?.map((shelf) => (
        <Shelf key={shelf.kind} {...shelf} />
      ))}
    </section>
  );
}
