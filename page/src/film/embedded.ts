/** Reads the films embedded in the page: gzipped and base64-encoded, in script elements of a non-executable type. */

export async function embeddedFilms(document: Document): Promise<string[]> {
  const elements = [...document.querySelectorAll('script[type="application/x-highwater-film"]')];
  return Promise.all(
    elements.map(async (element) => {
      const film = new Blob([bytesOf(element)]).stream().pipeThrough(new DecompressionStream("gzip"));
      return new Response(film).text();
    }),
  );
}

/** Returns the embedded simulator module, still compressed; the worker decompresses it. */
export function embeddedModule(document: Document): Uint8Array<ArrayBuffer> | null {
  const element = document.querySelector('script[type="application/x-highwater-module"]');
  return element === null ? null : bytesOf(element);
}

function bytesOf(element: Element): Uint8Array<ArrayBuffer> {
  const chars = atob(element.textContent?.trim() ?? "");
  const bytes = new Uint8Array(chars.length);
  for (let i = 0; i < chars.length; i++) bytes[i] = chars.charCodeAt(i);
  return bytes;
}
