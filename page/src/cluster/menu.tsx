/** The menu of faults and repairs, for a node, a rack or a client. */

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type LabelKey, label } from "../labels.ts";
import { type MenuAct, nameOfTarget } from "./acts.ts";

const ACT_LABELS: Readonly<Record<MenuAct["kind"], LabelKey>> = {
  kill: "picture.menu.kill",
  stop: "picture.menu.stop",
  power_loss: "picture.menu.power_loss",
  pause: "picture.menu.pause",
  resume: "picture.menu.resume",
  start: "picture.menu.start",
  wipe: "picture.menu.wipe",
  heal: "picture.menu.heal",
  cut_from_nodes: "picture.menu.cut_from_nodes",
  isolate: "picture.menu.isolate",
  cut_responses: "picture.menu.cut_responses",
  slow: "picture.menu.slow",
  hold: "picture.menu.hold",
  release: "picture.menu.release",
  cut: "picture.menu.cut",
  heal_link: "picture.menu.heal_link",
};

interface MenuProps {
  readonly name: string;
  readonly button: HTMLElement;
  readonly acts: readonly MenuAct[];
  /** The other acts appear after a click on "More". */
  readonly isUpFront?: (act: MenuAct) => boolean;
  readonly onAct: (act: MenuAct) => void;
  readonly onClose: () => void;
}

export function Menu({ name, button, acts, isUpFront = () => true, onAct, onClose }: MenuProps) {
  const [isWhole, setWhole] = useState(false);
  const shown = isWhole || !acts.some(isUpFront) ? acts : acts.filter(isUpFront);

  const ref = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const menu = ref.current as HTMLDivElement;
    // The top layer is not clipped by the stage.
    if (!menu.matches(":popover-open")) menu.showPopover();
    const [anchor, size] = [button.getBoundingClientRect(), menu.getBoundingClientRect()];
    menu.style.left = `${Math.max(4, Math.min(anchor.right + 4, innerWidth - size.width - 4))}px`;
    menu.style.top = `${Math.max(4, Math.min(anchor.top, innerHeight - size.height - 4))}px`;
    menu.querySelector("button")?.focus({ preventScroll: true });
    const closeOutside = ({ target }: Event) => {
      if (!menu.contains(target as Node) && !button.contains(target as Node)) onClose();
    };
    addEventListener("pointerdown", closeOutside);
    return () => removeEventListener("pointerdown", closeOutside);
  }, [button, isWhole]);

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
    <div ref={ref} class="cv-menu" popover="manual" role="menu" aria-label={nameOfTarget(name)} onKeyDown={onKeyDown}>
      <p aria-hidden="true">{nameOfTarget(name)}</p>
      {shown.map((act) => {
        const other = "other" in act ? act.other : undefined;
        const api = "api" in act ? act.api : undefined;
        const text = label(ACT_LABELS[act.kind], { other: other ?? "", api: api ?? "" });
        const choose = () => {
          close();
          onAct(act);
        };
        return (
          <button
            key={text}
            type="button"
            role="menuitem"
            data-act={act.kind}
            data-target={act.target}
            data-other={other}
            data-api={api}
            onClick={choose}
          >
            {text}
          </button>
        );
      })}
      {shown.length < acts.length && (
        <button type="button" role="menuitem" data-act="more" onClick={() => setWhole(true)}>
          {label("picture.menu.more")}
        </button>
      )}
    </div>
  );
}
