/** Chooses clicks at random, for the tests that play sessions. */

import { possibleActs, suitsHosts, targetsOf } from "../src/cluster/acts.ts";
import { pictureAt } from "../src/cluster/picture.ts";
import type { Input, Start } from "../src/play/connection.ts";
import { ACKS, nextLetter, sendersOf, uncleanElections } from "../src/play/offers.ts";
import type { Run } from "../src/run/run.ts";

/** Returns a function that picks items, in an order that depends on the seed alone (Lehmer's generator). */
export function picker(seed: number): <T>(items: readonly T[]) => T {
  let state = 1 + ((seed * 1_103_515_245) % 2_147_483_646);
  return (items) => {
    state = (state * 48_271) % 2_147_483_647;
    return items[state % items.length];
  };
}

/** Returns the clicks of the screen in groups. Sends and waits are listed twice, since little happens without. */
export function clicksOf(session: Run, start: Start): Input[][] {
  const picture = pictureAt(session, session.end);
  const acts = targetsOf(picture, () => true)
    .flatMap((target) => possibleActs(picture, target))
    .filter((act) => suitsHosts(act, [...session.nodes, ...session.clients]));
  const usualActs = acts.filter(({ kind }) => ["kill", "start", "cut_from_nodes", "heal"].includes(kind));

  const senders = sendersOf(start).map(({ name }) => name);
  const sends = senders.map((target): Input => ({ kind: "send", target, name: nextLetter(session) }));
  const acks = senders.flatMap((target) => ACKS.map((acks): Input => ({ kind: "acks", target, acks })));
  const waits: Input[] = [{ kind: "wait", ms: 10_000 }, { kind: "next_change" }];
  const others: Input[] = [{ kind: "back" }, { kind: "preferred_election" }, ...acks];
  return [acts, usualActs, sends, sends, waits, waits, others, uncleanElections(session)].filter(
    ({ length }) => length > 0,
  );
}
