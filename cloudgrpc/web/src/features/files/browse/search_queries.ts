/** Fetch the results for a search URL, such as /search?q=lease+2024&type=pdf&date=30d: names first, then contents. */
import { call, isError, paginate, type Requests } from "../../../lib/api.ts";
import { fold } from "../../../lib/collation.ts";
import { parse } from "../../../lib/router.ts";
import type { FoundEntry, PartlyReadFile } from "../../../lib/rpc_types.ts";
import { serverNow } from "../../../lib/session.ts";
import { type Entry, folderFromUrl, fromFoundEntry, type Permission, splitPath, toNestedEntry } from "../entries.ts";
import { FIELDS } from "./search_urls.ts";

type Criteria = Requests["FileService/SearchFiles"];

/** What a search hasn't shown. */
export interface SearchStatus {
  /** Whether more names match than were fetched. */
  hasMoreNames?: boolean;
  /** The number of hidden photos that match by name. */
  hiddenCount?: number;
  /** The number of others that match by their place or text. */
  hiddenContentCount?: number;
  /** The number of files whose contents the server hasn't read yet. */
  unreadCount?: number;
  /** Whether some of those won't be read until the admin allows it. */
  isWaitingForAdmin?: boolean;
  /** The number of documents that weren't fully read, and the first of them. */
  partlyReadCount?: number;
  partlyRead?: PartlyReadFile[];
  contents?: "searching" | "stopped" | "failed" | "done";
  /** Continue a search of contents that stopped or failed. */
  resume?: () => AsyncGenerator<SearchPart>;
}

interface SearchPart {
  entries: Entry[];
  about: { search: SearchStatus };
}

// A folder's name matches everything in it, so fetching all results could use megabytes of mobile data.
const FIRST_RESULTS = 200;
const PAGE = 1000;
// Each request searches the contents of only part of a large drive. Ask the user before going beyond either limit.
const CONTENT_RESULTS = 50;
const CONTENT_REQUESTS = 5;
const TYPES_WITHOUT_TEXT = ["folder", "video", "audio", "archive"];
const DAY_MS = 86_400_000;

/** How many requests the user has let each search make, so that a refresh doesn't lose results. */
const contentRequestCounts = new Map<string, number>();

/** Search the user's drive and the items shared with them, or one folder. */
export async function* readSearchResults(query: URLSearchParams): AsyncGenerator<SearchPart> {
  const [text, type, date, from, here] = FIELDS.map((name) => query.get(name) ?? "");
  const isPattern = text.includes("*");
  const { folderId, toEntry } = here ? await resolveFolder(from) : { folderId: "", toEntry: fromFoundEntry };
  const criteria: Criteria = {
    ...isPattern ? { name: text } : { words: text },
    ...type === "folder" ? { kind: type } : { category: type },
    ...parsePeriod(date),
    folderId,
    withShares: !here,
    // This also excludes the photos' .json sidecar files, so turn it off when searching for .json files. Such a search
    // can't match a hidden photo.
    withoutHiddenPhotos: !/\.json$/i.test(text),
    pageSize: query.has("all") ? PAGE : FIRST_RESULTS,
  };
  // An item that moves during the search can be on two pages.
  const seen = new Set<string>();
  const toNewEntries = (found: FoundEntry[] = []) =>
    found.map((one) => ({ ...toEntry(one), match: one.contentMatch })).filter(({ id }) =>
      !seen.has(id) && seen.add(id)
    );
  const readPages = (more: Criteria) =>
    paginate((pageToken) => call("FileService/SearchFiles", { ...criteria, ...more, pageToken }));
  let search: SearchStatus = {};
  const report = (entries: Entry[], changes: SearchStatus) => {
    search = { ...search, ...changes };
    return { entries, about: { search } };
  };

  // Someone who is being shown the user's photos mustn't learn that some are hidden.
  const countHidden = !isPattern && !!criteria.withoutHiddenPhotos && from !== "/photos";
  let hasContents = false;
  for await (const page of readPages({ countHidden })) {
    const entries = toNewEntries(page.found).map((entry) => ({ ...entry, isFoundByPath: isFoundByPath(entry, text) }));
    const hasMoreNames = !!page.nextPageToken && !query.has("all") && seen.size >= FIRST_RESULTS;
    hasContents = !!page.supportsContents && !isPattern && !hasMoreNames && !TYPES_WITHOUT_TEXT.includes(type);
    const hiddenCount = (search.hiddenCount ?? 0) + (page.hiddenCount ?? 0);
    yield report(entries, { hasMoreNames, hiddenCount, ...hasContents && { contents: "searching" } });
    if (hasMoreNames) break;
  }
  async function* readHidden(inContents: boolean): AsyncGenerator<SearchPart> {
    for await (const { found } of readPages({ onlyHidden: true, inContents })) {
      yield report(toNewEntries(found).map((entry) => ({ ...entry, isHidden: true })), {});
    }
  }
  const showsHidden = countHidden && query.has("hidden");
  if (showsHidden && search.hiddenCount) yield* readHidden(false);
  if (showsHidden && hasContents) yield* readHidden(true);

  let [pageToken, requestCount] = ["", 0];
  async function* readContents(): AsyncGenerator<SearchPart> {
    const [maxResults, maxRequests] = [seen.size + CONTENT_RESULTS, requestCount + CONTENT_REQUESTS];
    const earlierCount = contentRequestCounts.get(`${query}`) ?? 0;
    yield report([], { contents: "searching", resume: readContents });
    try {
      while (search.contents === "searching") {
        const request = { ...criteria, inContents: true, countHidden, pageSize: CONTENT_RESULTS, pageToken };
        const page = await call("FileService/SearchFiles", request);
        const entries = toNewEntries(page.found);
        pageToken = page.nextPageToken ?? "";
        contentRequestCounts.set(`${query}`, Math.max(++requestCount, earlierCount));
        const isAtLimit = requestCount >= earlierCount && (seen.size >= maxResults || requestCount >= maxRequests);
        const unreadCount = (search.unreadCount ?? 0) + (page.unreadCount ?? 0);
        const isWaitingForAdmin = search.isWaitingForAdmin || page.isWaitingForAdmin;
        const hiddenContentCount = (search.hiddenContentCount ?? 0) + (page.hiddenCount ?? 0);
        const partlyReadCount = (search.partlyReadCount ?? 0) + (page.partlyReadCount ?? 0);
        const partlyRead = [...search.partlyRead ?? [], ...page.partlyRead ?? []];
        const contents = !pageToken ? "done" : isAtLimit ? "stopped" : "searching";
        yield report(entries, {
          unreadCount,
          isWaitingForAdmin,
          hiddenContentCount,
          partlyReadCount,
          partlyRead,
          contents,
        });
      }
    } catch (error) {
      if (isError(error, "session_ended")) throw error;
      // Keep the results so far.
      yield report([], { contents: "failed" });
    }
  }
  if (hasContents) yield* readContents();
}

/** Return the ID of the folder at a URL, and a function that makes entries for the items found in it. */
async function resolveFolder(url: string): Promise<{ folderId: string; toEntry: (found: FoundEntry) => Entry }> {
  const address = parse(url);
  const parent = folderFromUrl(address);
  const shareId = address.place === "shared" ? address.parts[0] : "";
  const found = await call("FileService/ResolvePath", { folderId: shareId, path: `/${parent.names.join("/")}` });
  const names = splitPath(found.path);
  const depth = names.length - parent.names.length;
  const top = { ...parent, top: names[depth - 1] ?? "", permission: found.permission as Permission };
  return { folderId: found.folder?.folderId ?? "", toEntry: (one) => toNestedEntry(one, top, depth) };
}

/** Guess whether a word matched only a folder's name. This only affects the order, so plurals are approximate. */
function isFoundByPath({ name, parent }: Entry, text: string): boolean {
  const [ownName, folders] = [fold(name), fold([parent.top, ...parent.names].join("/"))];
  const stems = fold(text).split(/[\s,/"“”«»]+/).map((word) => word.replace(/[sx]$/, ""));
  return stems.some((stem) => /...|\d/.test(stem) && !ownName.includes(stem) && folders.includes(stem));
}

/** Parse a date filter: "7d" for the last seven days, "2025" for a year, or "before-2025". */
function parsePeriod(period: string): Criteria {
  const [, days, before, year] = period.match(/^(?:(\d{1,4})d|(before-)?([12]\d{3}))$/) ?? [];
  if (days) return { newerThan: new Date(serverNow() - Number(days) * DAY_MS).toISOString() };
  if (!year) return {};
  const getYearEnd = (number: number) => new Date(new Date(number + 1, 0).getTime() - 1).toISOString();
  const start = getYearEnd(Number(year) - 1);
  return before ? { olderThan: start } : { newerThan: start, olderThan: getYearEnd(Number(year)) };
}
