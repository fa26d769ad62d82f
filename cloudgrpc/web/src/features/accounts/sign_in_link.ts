/** The link in a mail, and the page that signing in opens. */

export interface SignInLink {
  token: string;
  path: string;
}

/** Read the fragment of a link. Anybody can write one, so its path is used only if it stays on this site. */
export function linkIn(fragment: string): SignInLink | undefined {
  const [, encoded, token] = /^#([\w-]*)\.(\w+)$/.exec(fragment) ?? [];
  if (!token) return;
  try {
    const path = atob(encoded.replace(/-/g, "+").replace(/_/g, "/"));
    return { token, path: /^\/(?![/\\])[!-~]*$/.test(path) ? path : "/" };
  } catch {
    return { token, path: "/" };
  }
}

/** Return the address that the person is at. Its fragment may hold an invitation. */
export function here(): string {
  const { pathname, search, hash } = location;
  return pathname === "/signin" ? "/" : pathname.replace(/^\/+/, "/") + search + hash;
}
