/** The name of a node, rack or client. Where the caller accepts acts, it is a button that opens a menu of them. */

import type { ComponentChildren } from "preact";
import { nameOfTarget } from "./acts.ts";
import { classes } from "./text.ts";
import type { View } from "./view.ts";

interface ActorProps {
  readonly view: View;
  readonly name: string;
  /** What a screen reader says after the name. */
  readonly about: readonly (string | false | undefined)[];
  readonly class?: string;
  readonly children: ComponentChildren;
}

export function Actor({ view: { actions }, name, about, class: kind, children }: ActorProps) {
  const label = [nameOfTarget(name), ...about].filter(Boolean).join(", ");
  const shared = { class: classes("cv-actor", kind), title: label };
  if (!actions?.targets.includes(name)) {
    return (
      <div role="img" aria-label={label} {...shared}>
        {children}
      </div>
    );
  }

  // Voice control finds a button by its visible text. So that text is its name, and the title is its description.
  return (
    <button
      type="button"
      {...shared}
      data-menu={name}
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
