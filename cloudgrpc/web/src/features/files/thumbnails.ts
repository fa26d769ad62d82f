/** Where the small picture of a file is. The server makes it; if that fails, the file keeps its icon. */
import { contentUrl, type Entry, pictureUrl } from "./entries.ts";

const SMALL_BYTES = 128 << 10;

/** Return the address to show in a grid, or "". */
export function thumbnailUrl(entry: Entry): string {
  // The server decodes no drawings, and a small one is its own thumbnail.
  if (entry.mime.startsWith("image/svg")) return entry.size <= SMALL_BYTES ? contentUrl(entry) : "";
  return ["picture", "video", "pdf"].includes(entry.kind) ? pictureUrl(entry, "thumbnail") : "";
}
