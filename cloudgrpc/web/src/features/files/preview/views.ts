/** Decide how a file is shown. */
import type { Entry } from "../entries.ts";

export type View = "picture" | "video" | "audio" | "pdf" | "markdown" | "text" | "none";

const SMALL_BYTES = 150_000;
/** Their scripts never run: both are shown as text. */
const ACTIVE = /\.(svgz?|x?html?|xht)$|image\/svg|text\/html|xhtml/i;
const MARKDOWN = /\.(md|markdown|mdown|mkd)$/i;
/** Formats that no browser shows, and that are not worth a look whether they are text. */
const BINARY =
  /\.(docx?|odt|rtf|pptx?|odp|epub|xlsx?|ods|exe|msi|apk|dmg|iso|img|bin|dll|so|class|jar|pyc|db|sqlite3?|ttf|otf|woff2?|psd|ai|indd)$/i;

/** Return the view for a file. "text" is a guess for unknown kinds: the content decides (see text.ts). */
export function viewOf({ name, mime, kind }: Pick<Entry, "name" | "mime" | "kind">): View {
  if (ACTIVE.test(name) || ACTIVE.test(mime)) return "text";
  if (kind === "picture" || kind === "video" || kind === "audio" || kind === "pdf") return kind;
  if (MARKDOWN.test(name) || mime === "text/markdown") return "markdown";
  return kind === "archive" || BINARY.test(name) ? "none" : "text";
}

/** Whether the original of a picture costs little more data than its preview. */
export function isSmall({ size }: Pick<Entry, "size">): boolean {
  return size <= SMALL_BYTES;
}

/** Whether the original of a picture is worth fetching. Few browsers show these formats. */
export function isShownByBrowsers({ name, mime }: Pick<Entry, "name" | "mime">): boolean {
  return !/[./](hei[cf]|tiff?)$/i.test(name) && !/hei[cf]|tiff/.test(mime);
}
