/** Reads the films embedded in the page: gzipped and base64-encoded, in script elements of a non-executable type. */

export const FILM_TYPE = "application/x-highwater-film";

export async function embeddedFilms(document: Document): Promise<string[]> {
  const elements = [...document.querySelectorAll(`script[type="${FILM_TYPE}"]`)];
  return Promise.all(
    elements.map(async (element) => {
      const film = new Response(bytesOf(element)).body?.pipeThrough(new DecompressionStream("gzip"));
      return new Response(film).text();
    }),
  );
}

/** Returns the embedded simulator module, as text. The worker decodes it, so that the page need not wait. */
export function embeddedModule(document: Document): string | null {
  return document.querySelector('script[type="application/x-highwater-module"]')?.textContent ?? null;
}

/** Decodes the text of `base85` in page/embed. */
export function decodeBase85(text: string): Uint8Array<ArrayBuffer> {
  const view = new DataView(new ArrayBuffer(4 * Math.ceil(text.length / 5)));
  for (let group = 0; 5 * group < text.length; group++) {
    let number = 0;
    for (let at = 5 * group; at < 5 * group + 5; at++) {
      // The highest digit in place of missing ones makes the last bytes round to their values.
      const digit = at < text.length ? text.charCodeAt(at) - 35 : 84;
      number = 85 * number + (digit > 84 ? 25 : digit);
    }
    view.setUint32(4 * group, number);
  }
  return new Uint8Array(view.buffer.slice(0, Math.floor((4 * text.length) / 5)));
}

function bytesOf(element: Element): Uint8Array<ArrayBuffer> {
  const chars = atob(element.textContent?.trim() ?? "");
  const bytes = new Uint8Array(chars.length);
  for (let i = 0; i < chars.length; i++) bytes[i] = chars.charCodeAt(i);
  return bytes;
}
