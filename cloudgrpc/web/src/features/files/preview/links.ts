/** Decide where links and pictures in a text may lead. */

const OUTSIDE = ["http:", "https:", "mailto:"];

export type Link = { outside: string } | { sibling: string } | undefined;

/** Return the address outside the drive, or the name of a file in the same folder. Everything else leads nowhere. */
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
