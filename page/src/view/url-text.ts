/** Encodes text for a URL: deflate, then base64url. */

export async function encodeForUrl(text: string): Promise<string> {
  const encoded = await compressToBase64(text, "deflate-raw");
  return encoded.replaceAll("+", "-").replaceAll("/", "_").replace(/=+$/, "");
}

export async function compressToBase64(text: string, format: CompressionFormat): Promise<string> {
  const bytes = await transform(new TextEncoder().encode(text), new CompressionStream(format));
  let chars = "";
  for (const byte of bytes) chars += String.fromCharCode(byte);
  return btoa(chars);
}

/** Returns null if the input is damaged. */
export async function decodeFromUrl(encoded: string): Promise<string | null> {
  try {
    const chars = atob(encoded.replaceAll("-", "+").replaceAll("_", "/"));
    const bytes = Uint8Array.from(chars, (letter) => letter.charCodeAt(0));
    return new TextDecoder("utf-8", { fatal: true }).decode(
      await transform(bytes, new DecompressionStream("deflate-raw")),
    );
  } catch {
    return null;
  }
}

async function transform(bytes: Uint8Array<ArrayBuffer>, stream: GenericTransformStream): Promise<Uint8Array> {
  return new Uint8Array(await new Response(new Blob([bytes]).stream().pipeThrough(stream)).arrayBuffer());
}
