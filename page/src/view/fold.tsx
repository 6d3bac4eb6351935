/** A section that a click opens and closes. It is cheaper to create than `details`, which matters in a seek. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Kept } from "./kept.tsx";

interface Props {
  readonly label: ComponentChildren;
  /** Holds until the user chooses. */
  readonly folded: boolean;
  children(): ComponentChildren;
}

export function Fold({ label, folded, children }: Props) {
  const [chosen, choose] = useState<boolean>();
  const isOpen = chosen ?? !folded;
  return (
    <>
      <button type="button" class="fold" aria-expanded={isOpen} onClick={() => choose(!isOpen)}>
        {label}
      </button>
      <Kept>{isOpen && children()}</Kept>
    </>
  );
}
