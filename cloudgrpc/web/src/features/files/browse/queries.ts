/** Fetch a folder, search results or another list from the server, one page at a time. */
import { call, paginate } from "../../../lib/api.ts";
import { fold } from "../../../lib/collation.ts";
import { callWithCache } from "../../../lib/offline.ts";
import type { Address } from "../../../lib/router.ts";
import type { AlbumInfo, SharedFileEntry } from "../../../lib/rpc_types.ts";
import {
  type Entry,
  fromFoundEntry,
  OWN_ROOT,
  type Parent,
  type Permission,
  splitPath,
  toEntry,
  toNestedEntry,
} from "../entries.ts";
import { parsePhotoFilter, type PhotoFilter } from "./photo_filter.ts";
import { createMonth, type Month } from "./timeline.ts";

/** The shared folder whose photos a timeline shows. See `toNestedEntry` for `top` and `depth`. */
export interface SharedRoot {
  folderId: string;
  top: Parent;
  depth: number;
}

export interface Part {
  entries: Entry[];
  /** Details of the list itself, included with a folder's first page and with the photo timeline. */
  about?: Partial<
    Parent & {
      id: string;
      stamp: string;
      months: Month[];
      shared: SharedRoot;
      album: AlbumInfo;
      hasMembers: boolean;
      shares: SharedFileEntry[];
      hasWaitingShares: boolean;
      sideFileCount: number;
      hidesScreenshots: boolean;
    }
  >;
}

const FIRST_PAGE_SIZE = 200; // Enough to fill the screen straight away.
const PAGE = 2000;
const MAX_RECENT = 100;

/** The IDs of folders where the user has chosen to show sidecar files during this visit. */
export const foldersShowingSidecars = new Set<string | undefined>();

/** Return the folder details that can be derived from the URL alone. */
export function folderFromUrl({ place, parts }: Address): Parent {
  if (place !== "shared") return { ...OWN_ROOT, names: parts };
  return { base: `/shared/${parts[0]}`, names: parts.slice(1), top: "…", permission: "read" };
}

export function readList(address: Address): AsyncGenerator<Part> {
  const { place, query } = address;
  const today = query.get("today");
  if (place === "hidden") return readHidden();
  if (place === "search") return readSearchResults(query.get("q") ?? "");
  if (place === "albums") return readAlbum(address.parts[0]);
  if (place === "photos") return today ? readOnThisDay(today) : readMonths(parsePhotoFilter(address.path));
  return place === "recent" ? readRecent() : place === "favourites" ? readFavourites() : readFolder(address);
}

async function* readFolder(address: Address): AsyncGenerator<Part> {
  const parent = folderFromUrl(address);
  let [folderId, hasMembers] = ["", false];
  if (address.parts.length) {
    const from = address.place === "shared" ? address.parts[0] : "";
    const found = await callWithCache("FileService/ResolvePath", {
      folderId: from,
      withMembers: true,
      path: `/${parent.names.join("/")}`,
    });
    folderId = found.folder?.folderId ?? found.file?.fileId ?? "";
    hasMembers = !!found.hasMembers;
    parent.permission = found.permission as Permission;
    if (from) parent.top = splitPath(found.path).at(-parent.names.length - 1) ?? found.ownerEmail ?? "";
  }
  const listed = paginate((pageToken) =>
    callWithCache("FileService/ListFiles", {
      folderId,
      pageToken,
      pageSize: pageToken ? PAGE : FIRST_PAGE_SIZE,
      withAuthors: true,
      withStamp: !pageToken,
      withShares: !pageToken,
      withoutSideFiles: !foldersShowingSidecars.has(folderId),
      naturalOrder: true, // Makes the first page match the top of the list.
    })
  );
  let sideFileCount = 0;
  for await (const page of listed) {
    const { folders = [], files = [], stamp, newestShares: shares = [], hasWaitingShares = false } = page;
    const entries = [...folders, ...files].map((found) => toEntry(found, parent));
    const ofFirstPage = stamp ? { ...parent, id: folderId, stamp, hasMembers, shares, hasWaitingShares } : {};
    sideFileCount += page.sideFileCount ?? 0;
    yield { entries, about: { ...ofFirstPage, sideFileCount } };
  }
}

/** Fetch the photo count for each month. timeline_queries.ts fetches the photos as they come into view. */
async function* readMonths(filter: PhotoFilter): AsyncGenerator<Part> {
  const { folderId } = filter;
  const [{ months = [], stamp = "" }, shared] = await Promise.all([
    getPhotoCaller(filter)("FileService/ListPhotoMonths", { ...filter, joinLivePhotos: true }),
    folderId ? fetchSharedRoot(folderId) : undefined,
  ]);
  const unread = months.map(({ month = "", count = 0 }) => createMonth(month, count));
  yield { entries: [], about: { stamp, months: unread, ...shared && { shared } } };
}

/**
 * Return the function to make photo requests with.
 *
 * Lists of other people's photos aren't cached in the browser, so they don't remain available after sharing stops.
 */
export function getPhotoCaller({ folderId }: PhotoFilter): typeof callWithCache {
  return folderId ? call : callWithCache;
}

async function fetchSharedRoot(folderId: string): Promise<SharedRoot> {
  const { path, permission } = await call("FileService/ResolvePath", { folderId });
  const names = splitPath(path);
  const top = { base: `/shared/${folderId}`, names: [], top: names.at(-1) ?? "", permission: permission as Permission };
  return { folderId, top, depth: names.length };
}

async function* readOnThisDay(today: string): AsyncGenerator<Part> {
  const { days = [] } = await call("FileService/ListOnThisDay", { today });
  yield { entries: days.flatMap(({ photos = [] }) => photos.map(fromFoundEntry)) };
}

async function* readAlbum(albumId: string): AsyncGenerator<Part> {
  const listed = paginate((pageToken) =>
    call("SharingService/OpenAlbum", { albumId, pageToken, pageSize: pageToken ? 0 : FIRST_PAGE_SIZE })
  );
  for await (const { found = [], album } of listed) {
    yield { entries: found.map(fromFoundEntry), about: album && { top: album.name ?? "", names: [], album } };
  }
}

async function* readRecent(): AsyncGenerator<Part> {
  let left = MAX_RECENT;
  const listed = paginate((pageToken) =>
    callWithCache("FileService/ListRecentFiles", { pageToken, pageSize: MAX_RECENT, withShares: true })
  );
  for await (const { found = [] } of listed) {
    yield { entries: found.slice(0, left).map(fromFoundEntry) };
    if ((left -= found.length) <= 0) return;
  }
}

async function* readHidden(): AsyncGenerator<Part> {
  const listed = paginate((pageToken) => call("FileService/ListHidden", { pageToken, pageSize: FIRST_PAGE_SIZE }));
  for await (const { found = [], hidesScreenshots = false } of listed) {
    yield { entries: found.map((one) => ({ ...fromFoundEntry(one), isHidden: true })), about: { hidesScreenshots } };
  }
}

async function* readFavourites(): AsyncGenerator<Part> {
  const listed = paginate((pageToken) =>
    callWithCache("FileService/ListFavourites", { pageToken, pageSize: FIRST_PAGE_SIZE })
  );
  for await (const { found = [] } of listed) yield { entries: found.map(fromFoundEntry) };
}

/** Search the user's own drive, then the items shared with them. */
async function* readSearchResults(words: string): AsyncGenerator<Part> {
  yield* searchFolder("", words, OWN_ROOT, 0);
  const shares = paginate((pageToken) =>
    call("FileService/GetSharedFiles", { pageToken, pageSize: 1000, consent: "accepted" })
  );
  for await (const { sharedFiles = [] } of shares) {
    for (const { fileId = "", filename = "", isFolder, permission } of sharedFiles) {
      const isFound = fold(filename).includes(fold(words));
      if (!isFound && !isFolder) continue;
      const { file, folder, path } = await call("FileService/ResolvePath", { folderId: fileId });
      const parent = { base: `/shared/${fileId}`, names: [], top: filename, permission: permission as Permission };
      const itself = toEntry({ ...file, ...folder, parentFolderId: "" }, { ...parent, base: "/shared", top: "" });
      if (isFound) yield { entries: [itself] };
      if (isFolder) yield* searchFolder(fileId, words, parent, splitPath(path).length);
    }
  }
}

/** Search inside a folder. `depth` is the number of segments in a result's path that lead to that folder. */
async function* searchFolder(folderId: string, words: string, top: Parent, depth: number): AsyncGenerator<Part> {
  // Treat brackets and question marks as literal parts of the name. Only an asterisk makes the query a pattern.
  const name = words.includes("*") ? words : `*${words.replace(/[[?]/g, "[$&]")}*`;
  // `withoutHiddenPhotos` also excludes the photos' .json sidecar files, so turn it off when searching for .json files.
  // Such a search can't match a hidden photo.
  const withoutHiddenPhotos = !/\.json$/i.test(words);
  const results = paginate((pageToken) =>
    call("FileService/SearchFiles", { folderId, name, withoutHiddenPhotos, pageToken, pageSize: 1000 })
  );
  for await (const { found = [] } of results) {
    yield { entries: found.map((one) => toNestedEntry(one, top, depth)) };
  }
}
