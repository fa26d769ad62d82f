/** Fetch a folder, search results or another list from the server, one page at a time. */
import { call, pages } from "../../../lib/api.ts";
import { fold } from "../../../lib/collation.ts";
import { callOrRecall } from "../../../lib/offline.ts";
import type { Address } from "../../../lib/router.ts";
import type { AlbumInfo, SharedFileEntry } from "../../../lib/rpc_types.ts";
import { type Entry, entryBelow, entryOf, foundEntry, namesIn, OWN, type Parent, type Permission } from "../entries.ts";
import { type PhotoFilter, photoFilterAt } from "./photo_filter.ts";
import { type Month, unreadMonth } from "./timeline.ts";

/** The shared folder whose photos a timeline shows. See `entryBelow` for `top` and `depth`. */
export interface SharedTop {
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
      shared: SharedTop;
      album: AlbumInfo;
      hasMembers: boolean;
      shares: SharedFileEntry[];
      hasWaitingShares: boolean;
      sideFileCount: number;
      hidesScreenshots: boolean;
    }
  >;
}

const FIRST_PAGE = 200; // Enough to fill the screen straight away.
const PAGE = 2000;
const RECENT = 100;

/** The IDs of folders where the user has chosen to show sidecar files during this visit. */
export const foldersWithSideFiles = new Set<string | undefined>();

/** Return the folder details that can be derived from the URL alone. */
export function folderAt({ place, parts }: Address): Parent {
  if (place !== "shared") return { ...OWN, names: parts };
  return { base: `/shared/${parts[0]}`, names: parts.slice(1), top: "…", permission: "read" };
}

export function readList(address: Address): AsyncGenerator<Part> {
  const { place, query } = address;
  const today = query.get("today");
  if (place === "hidden") return readHidden();
  if (place === "search") return readResults(query.get("q") ?? "");
  if (place === "albums") return readAlbum(address.parts[0]);
  if (place === "photos") return today ? readMemories(today) : readMonths(photoFilterAt(address.path));
  return place === "recent" ? readRecent() : place === "favourites" ? readFavourites() : readFolder(address);
}

async function* readFolder(address: Address): AsyncGenerator<Part> {
  const parent = folderAt(address);
  let [folderId, hasMembers] = ["", false];
  if (address.parts.length) {
    const from = address.place === "shared" ? address.parts[0] : "";
    const found = await callOrRecall("FileService/ResolvePath", {
      folderId: from,
      withMembers: true,
      path: `/${parent.names.join("/")}`,
    });
    folderId = found.folder?.folderId ?? found.file?.fileId ?? "";
    hasMembers = !!found.hasMembers;
    parent.permission = found.permission as Permission;
    if (from) parent.top = namesIn(found.path).at(-parent.names.length - 1) ?? found.ownerEmail ?? "";
  }
  const listed = pages((pageToken) =>
    callOrRecall("FileService/ListFiles", {
      folderId,
      pageToken,
      pageSize: pageToken ? PAGE : FIRST_PAGE,
      withStamp: !pageToken,
      withShares: !pageToken,
      withoutSideFiles: !foldersWithSideFiles.has(folderId),
      naturalOrder: true, // Makes the first page match the top of the list.
    })
  );
  let sideFileCount = 0;
  for await (const page of listed) {
    const { folders = [], files = [], stamp, newestShares: shares = [], hasWaitingShares = false } = page;
    const entries = [...folders, ...files].map((found) => entryOf(found, parent));
    const ofFirstPage = stamp ? { ...parent, id: folderId, stamp, hasMembers, shares, hasWaitingShares } : {};
    sideFileCount += page.sideFileCount ?? 0;
    yield { entries, about: { ...ofFirstPage, sideFileCount } };
  }
}

/** Fetch the photo count for each month. timeline_reading.ts fetches the photos as they come into view. */
async function* readMonths(filter: PhotoFilter): AsyncGenerator<Part> {
  const { folderId } = filter;
  const [{ months = [], stamp = "" }, shared] = await Promise.all([
    photoCall(filter)("FileService/ListPhotoMonths", { ...filter, joinLivePhotos: true }),
    folderId ? sharedTop(folderId) : undefined,
  ]);
  const unread = months.map(({ month = "", count = 0 }) => unreadMonth(month, count));
  yield { entries: [], about: { stamp, months: unread, ...shared && { shared } } };
}

/**
 * Return the function to make photo requests with.
 *
 * Lists of other people's photos aren't cached in the browser, so they don't remain available after sharing stops.
 */
export function photoCall({ folderId }: PhotoFilter): typeof callOrRecall {
  return folderId ? call : callOrRecall;
}

async function sharedTop(folderId: string): Promise<SharedTop> {
  const { path, permission } = await call("FileService/ResolvePath", { folderId });
  const names = namesIn(path);
  const top = { base: `/shared/${folderId}`, names: [], top: names.at(-1) ?? "", permission: permission as Permission };
  return { folderId, top, depth: names.length };
}

async function* readMemories(today: string): AsyncGenerator<Part> {
  const { days = [] } = await call("FileService/ListOnThisDay", { today });
  yield { entries: days.flatMap(({ photos = [] }) => photos.map(foundEntry)) };
}

async function* readAlbum(albumId: string): AsyncGenerator<Part> {
  const listed = pages((pageToken) =>
    call("SharingService/OpenAlbum", { albumId, pageToken, pageSize: pageToken ? 0 : FIRST_PAGE })
  );
  for await (const { found = [], album } of listed) {
    yield { entries: found.map(foundEntry), about: album && { top: album.name ?? "", names: [], album } };
  }
}

async function* readRecent(): AsyncGenerator<Part> {
  let left = RECENT;
  const listed = pages((pageToken) => callOrRecall("FileService/ListRecentFiles", { pageToken, pageSize: RECENT }));
  for await (const { found = [] } of listed) {
    yield { entries: found.slice(0, left).map(foundEntry) };
    if ((left -= found.length) <= 0) return;
  }
}

async function* readHidden(): AsyncGenerator<Part> {
  const listed = pages((pageToken) => call("FileService/ListHidden", { pageToken, pageSize: FIRST_PAGE }));
  for await (const { found = [], hidesScreenshots = false } of listed) {
    yield { entries: found.map((one) => ({ ...foundEntry(one), isHidden: true })), about: { hidesScreenshots } };
  }
}

async function* readFavourites(): AsyncGenerator<Part> {
  const listed = pages((pageToken) => callOrRecall("FileService/ListFavourites", { pageToken, pageSize: FIRST_PAGE }));
  for await (const { found = [] } of listed) yield { entries: found.map(foundEntry) };
}

/** Search the user's own drive, then the items shared with them. */
async function* readResults(words: string): AsyncGenerator<Part> {
  yield* searchBelow("", words, OWN, 0);
  const shares = pages((pageToken) =>
    call("FileService/GetSharedFiles", { pageToken, pageSize: 1000, consent: "accepted" })
  );
  for await (const { sharedFiles = [] } of shares) {
    for (const { fileId = "", filename = "", isFolder, permission } of sharedFiles) {
      const isFound = fold(filename).includes(fold(words));
      if (!isFound && !isFolder) continue;
      const { file, folder, path } = await call("FileService/ResolvePath", { folderId: fileId });
      const parent = { base: `/shared/${fileId}`, names: [], top: filename, permission: permission as Permission };
      const itself = entryOf({ ...file, ...folder, parentFolderId: "" }, { ...parent, base: "/shared", top: "" });
      if (isFound) yield { entries: [itself] };
      if (isFolder) yield* searchBelow(fileId, words, parent, namesIn(path).length);
    }
  }
}

/** Search inside a folder. `depth` is the number of segments in a result's path that lead to that folder. */
async function* searchBelow(folderId: string, words: string, top: Parent, depth: number): AsyncGenerator<Part> {
  // Treat brackets and question marks as literal parts of the name. Only an asterisk makes the query a pattern.
  const name = words.includes("*") ? words : `*${words.replace(/[[?]/g, "[$&]")}*`;
  // This flag also excludes sidecar files, so turn it off when searching for them. Such a search can't match a photo.
  const withoutHiddenPhotos = !/\.json$/i.test(words);
  const results = pages((pageToken) =>
    call("FileService/SearchFiles", { folderId, name, withoutHiddenPhotos, pageToken, pageSize: 1000 })
  );
  for await (const { found = [] } of results) {
    yield { entries: found.map((one) => entryBelow(one, top, depth)) };
  }
}
