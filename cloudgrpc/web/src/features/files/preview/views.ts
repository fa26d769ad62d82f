/** Decide how a file is shown. */
import type { Entry } from "../entries.ts";

/** The bundles that read Office files. */
export type Reader = "word" | "sheets" | "slides";
export type View = "picture" | "video" | "audio" | "pdf" | "markdown" | "text" | Reader | "none";

const SMALL_BYTES = 150_000;
/** Their scripts never run: both are shown as text. */
const ACTIVE = /\.(svgz?|x?html?|xht)$|image\/svg|text\/html|xhtml/i;
const MARKDOWN = /\.(md|markdown|mdown|mkd)$/i;
const OFFICE: [Reader, RegExp][] = [
  ["word", /\.do(c|[ct][xm])$/i],
  ["sheets", /\.xl(s|[st][xm])$/i],
  ["slides", /\.(pp[st][xm]?|pot[xm])$/i],
];
/** Formats that no browser shows, and that are not worth a look whether they are text. */
const BINARY =
  /\.(odt|rtf|odp|epub|xlsb|ods|exe|msi|apk|dmg|iso|img|bin|dll|so|class|jar|pyc|db|sqlite3?|ttf|otf|woff2?|psd|ai|indd)$/i;

/** Return the view for a file. "text" is a guess for unknown kinds: the content decides (see text.ts). */
export function viewOf({ name, mime, kind }: Pick<Entry, "name" | "mime" | "kind">): View {
  if (ACTIVE.test(name) || ACTIVE.test(mime)) return "text";
  if (kind === "picture" || kind === "video" || kind === "audio" || kind === "pdf") return kind;
  if (MARKDOWN.test(name) || mime === "text/markdown") return "markdown";
  const reader = OFFICE.find(([, names]) => names.test(name))?.[0];
  return reader ?? (kind === "archive" || BINARY.test(name) ? "none" : "text");
}

export function isOldOffice({ name }: Pick<Entry, "name">): boolean {
  return /\.(doc|xls|ppt|pps)$/i.test(name);
}

export function isText(file: Pick<Entry, "name" | "mime" | "kind">): boolean {
  return ["text", "markdown"].includes(viewOf(file));
}

/** Whether to offer the editor. It looks at the size and the content itself, and says what speaks against them. */
export function isEditable(entry: Entry): boolean {
  return isText(entry) && !entry.isFolder && !entry.linkTarget && entry.parent.permission !== "read";
}

/** Whether the original of a picture costs little more data than its preview. */
export function isSmall({ size }: Pick<Entry, "size">): boolean {
  return size <= SMALL_BYTES;
}

/** Whether the original of a picture is worth fetching. Few browsers show these formats. */
export function isShownByBrowsers({ name, mime }: Pick<Entry, "name" | "mime">): boolean {
  return !/[./](hei[cf]|tiff?)$/i.test(name) && !/hei[cf]|tiff/.test(mime);
}
