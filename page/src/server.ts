/** The server that has delivered the page: which kind it is, its token, and requests to it. */

const TOKEN_KEY = "highwater-token";

let token = "";

/** Returns what is behind the page, or null for a page that is a file. */
export function serverKind(): "live" | "simulator" | null {
  const kind = document.querySelector('meta[name="highwater-server"]')?.getAttribute("content");
  return kind === "live" || kind === "simulator" ? kind : null;
}

/**
 * Moves the token from the address to the storage of this origin, so that a projector and a copied link do not show it,
 * and a reload and a second tab have it. Call it before the address is read, and when the address changes.
 */
export function takeToken(): void {
  const link = new URLSearchParams(location.hash.slice(1));
  const given = link.get("token");
  if (given === null) return;
  token = given.replace(/[^0-9a-f]/g, "");
  try {
    localStorage.setItem(TOKEN_KEY, token);
  } catch {
    // Without storage, only the address can carry the token over a reload.
    return;
  }
  link.delete("token");
  history.replaceState(null, "", `#${link}`);
}

function currentToken(): string {
  try {
    return localStorage.getItem(TOKEN_KEY) ?? token;
  } catch {
    return token;
  }
}

/** Sends a request with the token to the page's own server. */
export function request(path: string, init: RequestInit = {}): Promise<Response> {
  return fetch(path, { ...init, headers: { Authorization: `Bearer ${currentToken()}` } });
}

/** True for an address that no other device can open. */
export function isLocalAddress({ protocol, hostname }: Pick<URL, "protocol" | "hostname">): boolean {
  return !/^https?:$/.test(protocol) || /^((.+\.)?localhost|127(\.\d+){3}|0\.0\.0\.0|\[::1?\])$/.test(hostname);
}
