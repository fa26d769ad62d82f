/** Decide which link and image targets are allowed in a document. */

const OUTSIDE = ["http:", "https:", "mailto:"];

export type Link = { outside: string } | { sibling: string } | undefined;

/** Return an external URL or the name of a file in the same folder. Return undefined for any other target. */
export function linkOf(url: string): Link {
  let parsed: URL;
  try {
    parsed = new URL(url);
  } catch {
    return siblingOf(url);
  }
  return OUTSIDE.includes(parsed.protocol) ? { outside: parsed.href } : undefined;
}

function siblingOf(url: string): Link {
  const [path] = url.replace(/^\.\//, "").split(/[?#]/);
  if (!path || /[/\\]/.test(path)) return undefined;
  try {
    return { sibling: decodeURIComponent(path) };
  } catch {
    return { sibling: path };
  }
}
