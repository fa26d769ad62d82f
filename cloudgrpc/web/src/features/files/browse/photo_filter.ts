/** Convert between a timeline's URL and its photo filter. */
import { parse } from "../../../lib/router.ts";
import type { PhotoSearch } from "../../../lib/rpc_types.ts";

export interface PhotoFilter {
  /** The ID of a folder shared with the user. If unset, the timeline shows the user's own photos. */
  folderId?: string;
  onlyFavourites?: boolean;
  search?: PhotoSearch;
}

export function parsePhotoFilter(path: string): PhotoFilter {
  const { parts, query } = parse(path);
  const [folderId, words, kind, date] = ["folder", "words", "kind", "date"].map((name) => query.get(name) ?? "");
  const [year = 0, month = 0, day = 0] = date.split("-").map((part) => parseInt(part) || 0);
  return {
    onlyFavourites: parts[0] === "favourites",
    ...folderId && { folderId },
    ...(words || kind || date) && { search: { words, kind, year, month, day } },
  };
}

/** Return a timeline's URL. If an `album` ID is given, the timeline lets the user choose photos for that album. */
export function timelineUrl({ folderId = "", onlyFavourites, search = {} }: PhotoFilter, album = ""): string {
  const { words = "", kind = "", year = 0, month = 0, day = 0 } = search;
  const date = year || month ? `${year}-${month}-${day}` : "";
  const fields = Object.entries({ folder: folderId, words, kind, date, album }).filter(([, value]) => value);
  const path = onlyFavourites ? "/photos/favourites" : "/photos";
  return fields.length ? `${path}?${new URLSearchParams(fields)}` : path;
}
