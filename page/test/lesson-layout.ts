/** Measures the texts on a screen of the lesson view. */

import type { Page } from "playwright-core";

interface Text {
  readonly text: string;
  readonly pixels: number;
  readonly box: { left: number; right: number; top: number; bottom: number };
  /** The area in which it can be seen. */
  readonly clip: { left: number; right: number; top: number; bottom: number };
}

/** Runs in the browser. A text that wraps has an entry for each line. */
function visibleLines(): Text[] {
  // A phone scrolls down. Nothing else does.
  const screen = {
    left: 0,
    top: -scrollY,
    right: innerWidth,
    bottom: innerWidth < innerHeight ? Infinity : innerHeight,
  };
  const clipOf = (element: Element | null): Text["clip"] => {
    if (element === null || element === document.body) return screen;
    const outer = clipOf(element.parentElement);
    if (getComputedStyle(element).overflowX === "visible") return outer;
    const { left, right, top, bottom } = element.getBoundingClientRect();
    return {
      left: Math.max(left, outer.left),
      right: Math.min(right, outer.right),
      top: Math.max(top, outer.top),
      bottom: Math.min(bottom, outer.bottom),
    };
  };

  const lines: Text[] = [];
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const parent = walker.currentNode.parentElement as Element;
    const text = walker.currentNode.textContent?.trim() ?? "";
    const isSeen = parent.checkVisibility({ opacityProperty: true, visibilityProperty: true });
    if (text === "" || !isSeen || parent.closest(".visually-hidden")) continue;

    const range = document.createRange();
    range.selectNode(walker.currentNode);
    const pixels = Number.parseFloat(getComputedStyle(parent).fontSize);
    for (const { left, right, top, bottom } of range.getClientRects()) {
      // The box of a line is higher than its letters.
      const margin = (bottom - top - pixels * 0.8) / 2;
      lines.push({
        text,
        pixels,
        box: { left, right, top: top + margin, bottom: bottom - margin },
        clip: clipOf(parent),
      });
    }
  }
  return lines;
}

function overlap({ box: a }: Text, { box: b }: Text): boolean {
  const width = Math.min(a.right, b.right) - Math.max(a.left, b.left);
  const height = Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top);
  return width > 1 && height > 1;
}

function isCutOff({ box, clip }: Text): boolean {
  return (
    box.left < clip.left - 1 || box.right > clip.right + 1 || box.top < clip.top - 1 || box.bottom > clip.bottom + 1
  );
}

/** Returns the texts that overlap another, are cut off, or have a smaller font than `minPixels`. */
export async function flawsOfLayout(page: Page, minPixels: number): Promise<string[]> {
  // On a phone, the footer floats above the page until that is scrolled to its end.
  await page.evaluate(() => scrollTo(0, innerWidth < innerHeight ? document.documentElement.scrollHeight : 0));
  const lines = await page.evaluate(visibleLines);

  return lines.flatMap((line, index) => [
    ...(line.pixels < minPixels ? [`"${line.text}" has ${line.pixels} px`] : []),
    ...(isCutOff(line) ? [`"${line.text}" is cut off`] : []),
    ...lines
      .slice(0, index)
      .flatMap((other) => (overlap(line, other) ? [`"${line.text}" overlaps "${other.text}"`] : [])),
  ]);
}
