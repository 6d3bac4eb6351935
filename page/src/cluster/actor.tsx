/** The name of a node or client. Where the caller accepts acts, it is a button that opens a menu of them. */

import { type ComponentChildren, createContext } from "preact";
import { useContext, useLayoutEffect, useRef } from "preact/hooks";
import type { Act, ClusterState, Status } from "./state.ts";
import { classes } from "./text.ts";

export interface Actions {
  /** The nodes and clients for which some act is possible. */
  readonly targets: readonly string[];
  /** The name whose menu is open. */
  readonly opened: string | undefined;
  toggle(name: string, button: HTMLElement): void;
}

export const ActionsContext = createContext<Actions | null>(null);

interface ActorProps {
  readonly name: string;
  /** What a screen reader says after the name. */
  readonly about: readonly (string | false | undefined)[];
  readonly class?: string;
  readonly children: ComponentChildren;
}

export function Actor({ name, about, class: kind, children }: ActorProps) {
  const actions = useContext(ActionsContext);
  const label = [name, ...about].filter(Boolean).join(", ");
  const shared = { class: classes("cv-actor", kind), "aria-label": label, title: label };
  if (actions === null || !actions.targets.includes(name)) {
    return (
      <div role="img" {...shared}>
        {children}
      </div>
    );
  }
  return (
    <button
      type="button"
      {...shared}
      aria-haspopup="menu"
      aria-expanded={actions.opened === name}
      onClick={(event) => actions.toggle(name, event.currentTarget)}
      // The page plays on Space, unless the event ends here.
      onKeyDown={(event) => event.key === " " && event.stopPropagation()}
    >
      {children}
    </button>
  );
}

const ACTS_BY_STATUS = {
  running: ["kill", "stop", "power_loss", "pause"],
  starting: ["kill", "power_loss"],
  stopping: ["kill", "power_loss"],
  paused: ["resume", "kill", "power_loss"],
  dead: ["start"],
  stopped: ["start"],
} as const satisfies Record<Status, readonly Act["kind"][]>;

/** Returns the names of the nodes and clients that have an act which `can` allows. */
export function targetsOf(state: ClusterState, can: (act: Act) => boolean): string[] {
  const all = [...state.nodes, ...state.producers, ...state.consumers, ...(state.others ?? [])];
  // The status nearly always decides, which saves a list of cuts for every pair.
  const hasAct = (target: string, status: Status) =>
    ACTS_BY_STATUS[status].some((kind) => can({ kind, target })) || possibleActs(state, target).some(can);
  return all.filter(({ name, status }) => hasAct(name, status)).map(({ name }) => name);
}

export function possibleActs(state: ClusterState, target: string): Act[] {
  const clients = [...state.producers, ...state.consumers, ...(state.others ?? [])];
  const node = state.nodes.find(({ name }) => name === target);
  const status = (node ?? clients.find(({ name }) => name === target))?.status;
  if (status === undefined) return [];
  const links = state.links.filter(({ from, to }) => from === target || to === target);
  const cut = new Set(links.flatMap(({ kind, oneWay, from, to }) => (kind === "cut" && !oneWay ? [from, to] : [])));
  const peers = new Set([...state.nodes, ...(node === undefined ? [] : clients)].map(({ name }) => name));
  const reachable = [...peers].filter((other) => other !== target && !cut.has(other));
  return [
    ...ACTS_BY_STATUS[status].map((kind) => ({ kind, target })),
    ...(links.length > 0 ? [{ kind: "heal", target } as const] : []),
    ...(reachable.length > 0 ? [{ kind: "isolate", target } as const] : []),
    ...reachable.map((other) => ({ kind: "cut", target, other }) as const),
  ];
}

const ACT_TEXT: Readonly<Record<Exclude<Act["kind"], "cut">, string>> = {
  kill: "Kill",
  stop: "Stop cleanly",
  power_loss: "Cut the power",
  pause: "Pause",
  resume: "Resume",
  start: "Start",
  isolate: "Cut off from all",
  heal: "Heal its links",
};

interface MenuProps {
  readonly name: string;
  readonly button: HTMLElement;
  readonly acts: readonly Act[];
  readonly onAct: (act: Act) => void;
  readonly onClose: () => void;
}

export function Menu({ name, button, acts, onAct, onClose }: MenuProps) {
  const ref = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const menu = ref.current as HTMLDivElement;
    // The top layer is not clipped by the stage.
    menu.showPopover();
    const [anchor, size] = [button.getBoundingClientRect(), menu.getBoundingClientRect()];
    menu.style.left = `${Math.max(4, Math.min(anchor.right + 4, innerWidth - size.width - 4))}px`;
    menu.style.top = `${Math.max(4, Math.min(anchor.top, innerHeight - size.height - 4))}px`;
    menu.querySelector("button")?.focus({ preventScroll: true });
    const closeOutside = ({ target }: Event) => {
      if (!menu.contains(target as Node) && !button.contains(target as Node)) onClose();
    };
    addEventListener("pointerdown", closeOutside);
    return () => removeEventListener("pointerdown", closeOutside);
  }, [button]);

  const close = () => {
    button.focus({ preventScroll: true });
    onClose();
  };
  const onKeyDown = (event: KeyboardEvent) => {
    event.stopPropagation();
    const items = [...(ref.current?.querySelectorAll("button") ?? [])];
    const index = items.indexOf(document.activeElement as HTMLButtonElement);
    const next = { ArrowDown: (index + 1) % items.length, ArrowUp: index - 1, Home: 0, End: -1 }[event.key];
    if (next !== undefined) items.at(next)?.focus();
    else if (event.key === "Escape" || event.key === "Tab") close();
    else return;
    event.preventDefault();
  };
  return (
    <div ref={ref} class="cv-menu" popover="manual" role="menu" aria-label={name} onKeyDown={onKeyDown}>
      <p aria-hidden="true">{name}</p>
      {acts.map((act) => {
        const text = act.kind === "cut" ? `Cut from ${act.other}` : ACT_TEXT[act.kind];
        const choose = () => {
          close();
          onAct(act);
        };
        return (
          <button key={text} type="button" role="menuitem" class={`cv-act-${act.kind}`} onClick={choose}>
            {text}
          </button>
        );
      })}
    </div>
  );
}
