/** Decide which link and image targets are allowed in a document. */

const EXTERNAL_PROTOCOLS = ["http:", "https:", "mailto:"];

export type LinkTarget = { outside: string } | { sibling: string } | undefined;

/** Return an external URL or the name of a file in the same folder. Return undefined for any other target. */
export function parseLink(url: string): LinkTarget {
  let parsed: URL;
  try {
    parsed = new URL(url);
  } catch {
    return parseSiblingLink(url);
  }
  return EXTERNAL_PROTOCOLS.includes(parsed.protocol) ? { outside: parsed.href } : undefined;
}

function parseSiblingLink(url: string): LinkTarget {
  const [path] = url.replace(/^\.\//, "").split(/[?#]/);
  if (!path || /[/\\]/.test(path)) return undefined;
  try {
    return { sibling: decodeURIComponent(path) };
  } catch {
    return { sibling: path };
  }
}
