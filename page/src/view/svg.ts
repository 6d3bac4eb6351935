/** Exports the picture as a standalone SVG file with inline styles. */

/** CSS properties to inline. */
const STYLES = [
  "fill",
  "stroke",
  "stroke-width",
  "stroke-dasharray",
  "stroke-linecap",
  "stroke-linejoin",
  "opacity",
  "paint-order",
  "font-family",
  "font-size",
  "font-weight",
  "text-anchor",
];

const SVG = "http://www.w3.org/2000/svg";

/** Serializes the picture with its headline above it. */
export function exportSvg(picture: SVGSVGElement, pattern: SVGElement, sentence: string): string {
  const { width, height } = picture.getBoundingClientRect();
  const styles = getComputedStyle(picture);
  const em = Number.parseFloat(styles.fontSize);
  const head = em * 4;
  const file = document.createElementNS(SVG, "svg");
  file.setAttribute("xmlns", SVG);
  file.setAttribute("viewBox", `${-em} ${-head} ${width + 2 * em} ${height + head + em}`);
  const background = document.createElementNS(SVG, "rect");
  const backgroundColor = getComputedStyle(document.documentElement).backgroundColor;
  for (const [name, value] of Object.entries({
    x: -em,
    y: -head,
    width: "100%",
    height: "100%",
    fill: backgroundColor,
  })) {
    background.setAttribute(name, String(value));
  }
  const title = document.createElementNS(SVG, "text");
  title.textContent = sentence;
  title.setAttribute("y", String(-em));
  title.setAttribute("style", `font: 700 ${em * 2}px ${styles.fontFamily}; fill: ${styles.color}`);
  const parts = [...picture.children].map((part) => cloneWithStyles(part));
  file.append(cloneWithStyles(pattern), background, title, ...parts);
  return new XMLSerializer().serializeToString(file);
}

/** Clones an element with its computed styles inlined. */
function cloneWithStyles(element: Element): Element {
  const copy = element.cloneNode(true) as Element;
  const copies = [copy, ...copy.querySelectorAll("*")];
  [element, ...element.querySelectorAll("*")].forEach((original, index) => {
    const styles = getComputedStyle(original);
    const declarations = STYLES.map((name) => `${name}:${styles.getPropertyValue(name)}`);
    copies[index].removeAttribute("class");
    copies[index].setAttribute("style", declarations.join(";"));
  });
  return copy;
}
