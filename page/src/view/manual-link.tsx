/** The link to the manual, in a page that tools/site/build has put beside it. */

import { label } from "../labels.ts";

export function ManualLink() {
  const manual = document.querySelector<HTMLLinkElement>('link[rel="help"]');
  // A copy that was saved to a disk has no manual beside it.
  if (manual === null || location.protocol === "file:") return null;
  // Leaving this tab would end a session of free play.
  return (
    <a href={manual.href} target="_blank" rel="noopener" style={{ color: "inherit" }}>
      {label("course.manual")}
    </a>
  );
}
