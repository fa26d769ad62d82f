/** Choose the viewer for a file. */
import type { Entry } from "../entries.ts";

/** The bundles that parse Office files. */
export type Reader = "word" | "sheets" | "slides";
export type View = "picture" | "video" | "audio" | "pdf" | "markdown" | "text" | Reader | "none";

const SMALL_BYTES = 150_000;
/** SVG and HTML are displayed as text so that their scripts never run. */
const SCRIPTABLE_FORMATS = /\.(svgz?|x?html?|xht)$|image\/svg|text\/html|xhtml/i;
const MARKDOWN = /\.(md|markdown|mdown|mkd)$/i;
const OFFICE: [Reader, RegExp][] = [
  ["word", /\.do(c|[ct][xm])$/i],
  ["sheets", /\.xl(s|[st][xm])$/i],
  ["slides", /\.(pp[st][xm]?|pot[xm])$/i],
];
/** Formats that browsers can't display and that aren't worth checking for text content. */
const BINARY_EXTENSIONS =
  /\.(odt|rtf|odp|epub|xlsb|ods|exe|msi|apk|dmg|iso|img|bin|dll|so|class|jar|pyc|db|sqlite3?|ttf|otf|woff2?|psd|ai|indd)$/i;

/** Return the view for a file. For unknown types, "text" is a guess that text.ts checks against the content. */
export function chooseView({ name, mime, kind }: Pick<Entry, "name" | "mime" | "kind">): View {
  if (SCRIPTABLE_FORMATS.test(name) || SCRIPTABLE_FORMATS.test(mime)) return "text";
  if (kind === "picture" || kind === "video" || kind === "audio" || kind === "pdf") return kind;
  if (MARKDOWN.test(name) || mime === "text/markdown") return "markdown";
  const reader = OFFICE.find(([, names]) => names.test(name))?.[0];
  return reader ?? (kind === "archive" || BINARY_EXTENSIONS.test(name) ? "none" : "text");
}

/**
 * Return what to show: the `requested` version if it isn't 0, otherwise the latest. The offline copy stands in for the
 * version that it contains, and for the latest one if the server can't be reached.
 */
export function chooseVersion(
  entry: Entry,
  copy: Entry | undefined,
  { requested, isReachable }: { requested: number; isReachable: boolean },
): Entry {
  const version = requested || (isReachable ? entry : copy ?? entry).version;
  // A server that was restored from a backup can reuse a version number.
  const isReplaced = isReachable && version === entry.version && copy?.size !== entry.size;
  if (version === copy?.version && !isReplaced) {
    return {
      ...entry,
      version,
      size: copy.size,
      modifiedAt: copy.modifiedAt,
      media: copy.media,
      offline: copy.offline,
    };
  }
  return version === entry.version ? entry : { ...entry, version, motions: undefined, offline: undefined };
}

export function isLegacyOffice({ name }: Pick<Entry, "name">): boolean {
  return /\.(doc|xls|ppt|pps)$/i.test(name);
}

export function isText(file: Pick<Entry, "name" | "mime" | "kind">): boolean {
  return ["text", "markdown"].includes(chooseView(file));
}

/** Whether to offer the editor. The editor checks the size and content itself, and explains any problem. */
export function isEditable(entry: Entry): boolean {
  return isText(entry) && !entry.isFolder && !entry.linkTarget && entry.parent.permission !== "read";
}

/** Whether the original picture uses little more data than its preview. */
export function isSmall({ size }: Pick<Entry, "size">): boolean {
  return size <= SMALL_BYTES;
}

/** Whether the original picture is worth fetching. Few browsers can display HEIC, HEIF or TIFF. */
export function isBrowserSupported({ name, mime }: Pick<Entry, "name" | "mime">): boolean {
  return !/[./](hei[cf]|tiff?)$/i.test(name) && !/hei[cf]|tiff/.test(mime);
}
