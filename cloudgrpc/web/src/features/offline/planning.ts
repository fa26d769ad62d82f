/** Ask the server what an item contains now, and work out what the viewer needs to show it. */
import {
  ApiError,
  call,
  isConnectionError,
  isError,
  isGone,
  isOnline,
  paginate,
  readJson,
  send,
} from "../../lib/api.ts";
import { getOfflineKey } from "../../lib/offline_cache.ts";
import { hasPdfViewer, MAX_PAGES, PAGE_BYTES, type PdfLayout } from "../../lib/pdf_pages.ts";
import { pathTo } from "../../lib/router.ts";
import {
  contentUrl,
  type Entry,
  entryUrl,
  fromFoundEntry,
  type OfflineList,
  OWN_ROOT,
  pagesUrl,
  pictureUrl,
  toEntry,
  withoutClutter,
} from "../files/index.ts";
import { chooseView, isBrowserSupported, isSmall } from "../files/later.ts";
import {
  type FilePart,
  listFiles,
  type OfflineFile,
  type OfflineItem,
  type OfflineTarget,
  type Snapshot,
} from "./items.ts";
import { isAwaited, planVideoCopy } from "./videos.ts";

const PAGE_SIZE = 2000;
// Rough sizes, because the server may only generate these pictures when they're requested.
const PREVIEW_BYTES = 150_000;
const THUMBNAIL_BYTES = 9000;
/** How many of a PDF's pages are measured. A page of text can be ten times the size of a nearly empty one. */
const SAMPLED_PAGES = 3;
const READERS = ["markdown", "word", "sheets", "slides"];

/** The server says that the item itself, rather than something inside it, is deleted or no longer shared. */
export class ItemGoneError extends ApiError {}

/** Return an item's current contents. What's already kept saves requests. Raises: ApiError. */
export async function planItem({ id, kind, copy, pending }: OfflineTarget & Partial<OfflineItem>): Promise<Snapshot> {
  const known = listFiles(pending, copy);
  if (kind === "album") {
    const album = await listAlbum(id).catch(flagIfGone);
    const lists = [album];
    for (const folder of album.entries.filter(({ isFolder }) => isFolder)) lists.push(...await listTree(folder));
    return { name: album.top, href: album.path, lists, ...await planFiles(listFileEntries(lists), known) };
  }
  const entry = fromFoundEntry(await call("FileService/ResolvePath", { folderId: id }).catch(flagIfGone));
  const place = { name: entry.name, href: entryUrl(entry, "/offline") };
  if (!entry.isFolder) return { ...place, lists: [], ...await planFiles([entry], known) };
  const { stamp: changeToken } = await call("FileService/ListFiles", { folderId: id, pageSize: 1, withStamp: true });
  const isUnchanged = copy && copy.changeToken === changeToken && copy.href === place.href;
  const lists = isUnchanged ? copy.lists : await listTree(entry);
  return { ...place, changeToken, lists, ...await planFiles(listFileEntries(lists), known) };
}

/** Check whether the server can't render a file, as opposed to having a temporary problem. */
export function isUnrenderable(error: unknown): boolean {
  return isError(error, "not_found");
}

/** Check whether the other files are still worth trying after this error. */
export function isFileError(error: unknown): boolean {
  if (isConnectionError(error)) return isOnline.peek();
  return error instanceof ApiError && !isError(error, "session_ended") && !isError(error, "overloaded");
}

export function getOriginalPart(entry: Entry): FilePart {
  return { url: contentUrl(asOffline(entry)), bytes: entry.size };
}

function asOffline(entry: Entry): Entry {
  return { ...entry, offline: { checkedAt: 0, hasOriginal: true } };
}

function flagIfGone(error: ApiError): never {
  throw isGone(error) ? new ItemGoneError(error.code, error.message, error.facts) : error;
}

async function listAlbum(albumId: string): Promise<OfflineList> {
  const list: OfflineList = { ...OWN_ROOT, path: `/albums/${albumId}`, entries: [] };
  for await (const page of paginate((pageToken) => call("SharingService/OpenAlbum", { albumId, pageToken }))) {
    if (page.album) Object.assign(list, { album: page.album, top: page.album.name });
    list.entries.push(...page.found?.map(fromFoundEntry) ?? []);
  }
  return list;
}

async function listTree({ id, name, parent, parentId }: Entry): Promise<OfflineList[]> {
  const folder = parentId
    ? { ...parent, names: [...parent.names, name] }
    : { ...parent, base: `/shared/${id}`, names: [], top: name };
  const request = { folderId: id, pageSize: PAGE_SIZE, withoutSideFiles: true, withoutChecksums: true };
  const entries: Entry[] = [];
  for await (const page of paginate((pageToken) => call("FileService/ListFiles", { ...request, pageToken }))) {
    const { folders = [], files = [] } = page;
    entries.push(...withoutClutter([...folders, ...files].map((found) => toEntry(found, folder))));
  }
  const lists: OfflineList[] = [{ ...folder, id, path: pathTo(folder.names, folder.base), entries }];
  for (const child of entries.filter(({ isFolder }) => isFolder)) lists.push(...await listTree(child));
  return lists;
}

function listFileEntries(lists: OfflineList[]): Entry[] {
  return lists.flatMap(({ entries }) => entries.filter(({ isFolder }) => !isFolder));
}

async function planFiles(entries: Entry[], known: OfflineFile[]) {
  const identify = (entry: Entry) => `${getOfflineKey(getOriginalPart(entry).url)} ${entry.kind}`;
  const settled = known.filter((file) => !lacksPages(file) && !file.parts.some(isAwaited));
  const knownParts = new Map(settled.map(({ entry, parts }) => [identify(entry), parts]));
  const files: OfflineFile[] = [];
  for (const entry of entries) files.push({ entry, parts: knownParts.get(identify(entry)) ?? await planParts(entry) });
  const views = new Set<string>(entries.map(chooseView));
  return { files, readers: READERS.filter((reader) => views.has(reader)), checkedAt: Date.now() };
}

function needsPages(entry: Entry): boolean {
  return chooseView(entry) === "pdf" && !hasPdfViewer();
}

/** Check whether the server failed to list a PDF's pages. That may have been temporary, so it's asked again. */
function lacksPages({ entry, parts }: OfflineFile): boolean {
  return needsPages(entry) && !parts.some(({ url }) => url.startsWith("/pages/"));
}

async function planParts(entry: Entry): Promise<FilePart[]> {
  const view = chooseView(entry);
  const original = view === "video" && await planVideoCopy(entry) || getOriginalPart(entry);
  const main = needsPages(entry) ? [original, ...await planPages(entry)] : [original];
  if (!entry.media?.hasPreview) return main;
  const thumbnail = { url: pictureUrl(asOffline(entry), "thumbnail"), bytes: THUMBNAIL_BYTES };
  const preview = { url: pictureUrl(asOffline(entry), "preview"), bytes: PREVIEW_BYTES };
  if (view === "video") return [thumbnail, preview, original];
  const showsPreview = view === "picture" && !(isSmall(entry) && isBrowserSupported(entry));
  return showsPreview ? [thumbnail, preview] : [thumbnail, ...main];
}

async function planPages(entry: Entry): Promise<FilePart[]> {
  try {
    const { pageCount } = await readJson<PdfLayout>(await send(pagesUrl(entry)));
    const [url, length] = [pagesUrl(asOffline(entry)), Math.min(pageCount, MAX_PAGES)];
    const bytes = await measurePages(entry, length);
    const pages = Array.from({ length }, (_, index) => ({ url: `${url}&page=${index + 1}`, bytes }));
    return [{ url, bytes: 0 }, ...pages];
  } catch (error) {
    // One broken PDF mustn't stop the other files. Another app may still open its original.
    if (isFileError(error) && !isConnectionError(error)) return [];
    throw error;
  }
}

/** Return the average size of a PDF's pages as pictures, from a sample that's spread evenly through it. */
async function measurePages(entry: Entry, pageCount: number): Promise<number> {
  const length = Math.min(pageCount, SAMPLED_PAGES);
  const numbers = Array.from({ length }, (_, index) => Math.ceil((index + 0.5) * pageCount / length));
  const sizes = await Promise.all(numbers.map(async (number) => {
    const response = await send(`${pagesUrl(entry)}&page=${number}`, { method: "HEAD" }).catch((error) => {
      if (isConnectionError(error)) throw error;
    });
    return Number(response?.headers.get("Content-Length")) || PAGE_BYTES;
  }));
  return Math.round(sizes.reduce((sum, bytes) => sum + bytes) / length);
}
