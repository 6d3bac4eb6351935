/** The one row of controls of a session, in Try, in Check and in Details. Faults are in the picture's menu. */

import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { acksAt } from "../cluster/film/producers.ts";
import { partsOf } from "../cluster/parts.ts";
import { label } from "../labels.ts";
import { statusAt } from "../run/run.ts";
import { ClusterForm } from "./cluster-form.tsx";
import type { Input, Start } from "./connection.ts";
import { Dialog } from "./dialog.tsx";
import { CommandForm, type FormKind } from "./forms.tsx";
import {
  ACKS,
  hasDisplacedLeader,
  nextLetter,
  partitionsOf,
  type Rules,
  sendersOf,
  uncleanElections,
} from "./offers.ts";
import type { Session } from "./session.ts";

/** Longer than the nine seconds for which the controller waits for a heartbeat. */
const WAIT_SECONDS = 10;

interface ControlsProps {
  readonly session: Session;
  readonly rules: Rules;
  /** The keys that a message can be given, and the optional parts of the picture. */
  readonly chapter: { readonly keys: readonly string[]; readonly drawn: readonly string[] };
  readonly onReshape: (start: Start) => void;
  readonly children?: ComponentChildren;
}

type DialogKind = FormKind | "cluster" | "more";

/** A control that stands in the row, or else behind "More". */
interface Placed {
  readonly isUpFront: boolean;
  readonly element: ComponentChildren;
}

export function SessionControls({ session, rules, chapter, onReshape, children }: ControlsProps) {
  const [dialog, setDialog] = useState<DialogKind | null>(null);
  const close = () => setDialog(null);
  const sending = useSendControls(session, rules, chapter.keys);
  const others = clusterControls(session, rules, sending.length > 0, setDialog);
  const upFront = (controls: Placed[]) => controls.filter(({ isUpFront }) => isUpFront).map(({ element }) => element);
  const behind = [...sending, ...others].filter(({ isUpFront }) => !isUpFront).map(({ element }) => element);
  const perform = (input: Input) => () => session.perform([input]);

  return (
    <div class="play-controls">
      {upFront(sending)}
      <Control
        name="next_change"
        text={label("try.next_change")}
        onClick={perform({ kind: "next_change", disk: partsOf(session.state.value, chapter.drawn).has("disk") })}
      />
      <Control
        name="wait"
        text={label("try.wait", { seconds: WAIT_SECONDS })}
        onClick={perform({ kind: "wait", ms: WAIT_SECONDS * 1000 })}
      />
      <Control
        name="back"
        text={label("try.undo")}
        isDisabled={session.inputs.value.length === 0}
        onClick={perform({ kind: "back" })}
      />
      {upFront(others)}
      {behind.length > 0 && (
        <Control name="more" text={label("try.more")} opensDialog onClick={() => setDialog("more")} />
      )}
      {children}

      {dialog === "more" && (
        <Dialog title={label("try.more")} onClose={close}>
          <div class="dialog-list">{behind}</div>
        </Dialog>
      )}
      {dialog === "cluster" && <ClusterForm session={session} onStart={onReshape} onClose={close} />}
      {dialog !== null && dialog !== "more" && dialog !== "cluster" && (
        <CommandForm kind={dialog} session={session} onClose={close} />
      )}
    </div>
  );
}

/** Returns Send and its settings, or nothing if no producer waits for messages. */
function useSendControls(session: Session, rules: Rules, keys: readonly string[]): Placed[] {
  const senders = useMemo(() => sendersOf(session.start), [session]);
  const [chosenSender, chooseSender] = useState("");
  const [chosenRoute, chooseRoute] = useState("");
  const sender = senders.find(({ name }) => name === chosenSender) ?? senders.at(0);
  if (sender === undefined) return [];

  const state = session.state.value;
  const target = sender.name;
  const isDown = state.clients.some((client) => client.name === target && statusAt(client, state.end) !== "runs");
  const partitions = partitionsOf(state).filter(({ topic }) => topic === sender.topic);
  const routes = [
    { value: "", text: label("try.no_key"), fields: {} },
    ...keys.map((key) => ({ value: `key ${key}`, text: label("try.key", { key }), fields: { key } })),
    ...partitions.map((_, partition) => ({
      value: `partition ${partition}`,
      text: label("try.to_partition", { partition: `${sender.topic}-${partition}` }),
      fields: { partition },
    })),
  ];
  const route = routes.find(({ value }) => value === chosenRoute) ?? routes[0];
  const send = () => session.perform((now) => [{ kind: "send", target, name: nextLetter(now), ...route.fields }]);

  const controls: (Placed | false)[] = [
    {
      isUpFront: true,
      element: (
        <Control
          key="send"
          name="send"
          text={label("try.send", { message: nextLetter(state) })}
          isDisabled={isDown}
          onClick={send}
        />
      ),
    },
    senders.length > 1 && {
      isUpFront: true,
      element: (
        <Setting
          key="sender"
          name="sender"
          value={target}
          options={senders.map(({ name }) => ({ value: name, text: name }))}
          onChoose={chooseSender}
        />
      ),
    },
    rules.offers("key") && {
      isUpFront: route !== routes[0] || partitions.length > 1 || session.start.tab === "check",
      element: <Setting key="route" name="route" value={route.value} options={routes} onChoose={chooseRoute} />,
    },
    rules.offers("acks") && {
      isUpFront: rules.upFront("acks"),
      element: (
        <Setting
          key="acks"
          name="acks"
          value={acksAt(state.film, target, state.end) ?? "all"}
          options={ACKS.map((value) => ({ value, text: `acks=${value}` }))}
          onChoose={(acks) => session.perform([{ kind: "acks", target, acks }])}
        />
      ),
    },
  ];
  return controls.filter((control) => control !== false);
}

/** Returns the elections, the clock, and the buttons that open a form. */
function clusterControls(
  session: Session,
  rules: Rules,
  hasSender: boolean,
  open: (dialog: DialogKind | null) => void,
): Placed[] {
  const state = session.state.value;
  const isTask = session.start.tab === "check";
  const hasTopic = partitionsOf(state).length > 0;
  const isRunning = session.pace.value !== null;

  const form = (name: FormKind | "cluster", isUpFront: boolean): Placed => ({
    isUpFront,
    element: <Control key={name} name={name} text={label(`try.${name}`)} opensDialog onClick={() => open(name)} />,
  });
  const election = (name: "unclean_election" | "preferred_election", inputs: readonly Input[]): Placed => {
    const elect = () => {
      open(null);
      session.perform(inputs);
    };
    return {
      isUpFront: rules.upFront("elect") && inputs.length > 0,
      element: (
        <Control key={name} name={name} text={label(`try.${name}`)} isDisabled={inputs.length === 0} onClick={elect} />
      ),
    };
  };
  const toggleClock = () => {
    open(null);
    session.pace.value = isRunning ? null : 1;
  };
  const clock: Placed = {
    isUpFront: isRunning,
    element: (
      <Control
        key="clock"
        name="clock"
        text={label(isRunning ? "try.stop_clock" : "try.run_clock")}
        onClick={toggleClock}
      />
    ),
  };

  const commands = [
    rules.offers("elect") && election("unclean_election", uncleanElections(state)),
    rules.offers("elect") &&
      election("preferred_election", hasDisplacedLeader(state) ? [{ kind: "preferred_election" }] : []),
    rules.offers("min-isr") && hasTopic && form("min_isr", rules.upFront("min-isr")),
    !isTask && form("cluster", rules.upFront("cluster")),
    !isTask && form("topic", !hasTopic),
    ...(isTask || !hasTopic ? [] : [form("message", !hasSender), form("producer", false), form("consumer", false)]),
  ];
  // Which of several clusters a command is for is up to its --bootstrap-server.
  return [...(state.quorums.length > 1 ? [] : commands), (!isTask || isRunning) && clock].filter(
    (control) => control !== false,
  );
}

interface ControlProps {
  readonly name: string;
  readonly text: string;
  readonly isDisabled?: boolean;
  readonly opensDialog?: boolean;
  readonly onClick: () => void;
}

export function Control({ name, text, isDisabled, opensDialog, onClick }: ControlProps) {
  return (
    <button
      type="button"
      class={name === "send" ? "main" : undefined}
      data-control={name}
      disabled={isDisabled}
      aria-haspopup={opensDialog ? "dialog" : undefined}
      onClick={onClick}
    >
      {text}
    </button>
  );
}

interface SettingProps {
  readonly name: "sender" | "route" | "acks";
  readonly value: string;
  readonly options: readonly { readonly value: string; readonly text: string }[];
  readonly onChoose: (value: string) => void;
}

function Setting({ name, value, options, onChoose }: SettingProps) {
  return (
    <select
      data-control={name}
      aria-label={label(`try.choose_${name}`)}
      value={value}
      onChange={({ currentTarget }) => onChoose(currentTarget.value)}
    >
      {options.map((option) => (
        <option key={option.value} value={option.value}>
          {option.text}
        </option>
      ))}
    </select>
  );
}
