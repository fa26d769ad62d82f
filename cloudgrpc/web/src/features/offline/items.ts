/** The model of what's kept offline, and the rules that need no I/O. */
import type { Kind } from "../../lib/kinds.ts";
import { getOfflineKey } from "../../lib/offline_cache.ts";
import { getRangeUrl, RANGE_BYTES } from "../../lib/offline_ranges.ts";
import type { Entry, OfflineList } from "../files/index.ts";

/** A file, folder or album that the user can keep. */
export interface OfflineTarget {
  id: string;
  name: string;
  kind: Kind | "album";
}

/** One response that the viewer needs. The size of a picture is an estimate until it has been downloaded. */
export interface FilePart {
  url: string;
  bytes: number;
  /** Set for an original that replaces a picture that couldn't be rendered. The user hasn't seen its size. */
  isFallback?: boolean;
}

/** One cache entry: a whole part, or a range of a large one. */
export interface Piece {
  key: string;
  bytes: number;
  /** Only set for a range. */
  start?: number;
}

export interface OfflineFile {
  entry: Entry;
  parts: FilePart[];
  /** Only set for an outdated version: when the server last confirmed that it was current. */
  checkedAt?: number;
}

/** An item's contents at one point in time. */
export interface Snapshot {
  name: string;
  /** The URL that opens the item. */
  href: string;
  /** Only set for a folder. */
  changeToken?: string | undefined;
  files: OfflineFile[];
  /** Only set in `pending`: the files that are waiting for the user to agree to their download. */
  waiting?: OfflineFile[];
  lists: OfflineList[];
  /** The bundles that its files need, such as "word". The service worker reads this too. */
  readers: string[];
  /** When the server last confirmed the contents. */
  checkedAt: number;
}

export interface OfflineItem extends OfflineTarget {
  userId: string;
  /** Where the user found a folder inside a share. The server only gives us the folder's own URL. */
  sharedPath?: string | undefined;
  /** Set while the item is still shared but can't be opened. Its copy is kept, and can't be opened either. */
  isUnavailable?: boolean | undefined;
  /** The latest lists, with the newest version of each file that was downloaded completely. */
  copy?: Snapshot | undefined;
  /** What's still missing. Its `files` may be downloaded without asking again. */
  pending?: Snapshot | undefined;
}

/** How much may be downloaded each day without asking, for all items together. */
export const DAILY_ALLOWANCE_BYTES = 10 << 20;
const MAX_UNASKED_FILE_BYTES = 5 << 20;
/** The part of the allowance that new files can't use, so that a batch of photos doesn't hold up a correction. */
const EDIT_RESERVE_BYTES = 2 << 20;
/** The space that's left for scans and photos that are waiting to upload. */
const RESERVED_BYTES = 50 << 20;

type Files = Pick<Snapshot, "files" | "waiting">;

export function listFiles(...snapshots: (Files | undefined)[]): OfflineFile[] {
  return snapshots.flatMap((snapshot) => [...snapshot?.files ?? [], ...snapshot?.waiting ?? []]);
}

export function listParts(...snapshots: (Files | undefined)[]): FilePart[] {
  const parts = listFiles(...snapshots).flatMap(({ parts }) => parts);
  return [...new Map(parts.map((part) => [getOfflineKey(part.url), part])).values()];
}

export function isOriginal({ url }: FilePart): boolean {
  return url.startsWith("/files/");
}

export function isVideoCopy({ url }: FilePart): boolean {
  return url.startsWith("/videos/");
}

/** Check whether a part's exact size is known, so that it can be downloaded in ranges and resumed. */
export function hasExactSize(part: FilePart): boolean {
  return isOriginal(part) || isVideoCopy(part);
}

/** Return the cache entries that make up a part. `keys` tells whether a large one is already stored whole. */
export function listPieces(part: FilePart, keys: Set<string>): Piece[] {
  const [key, { bytes }] = [getOfflineKey(part.url), part];
  if (!hasExactSize(part) || bytes <= RANGE_BYTES || keys.has(key)) return [{ key, bytes }];
  return Array.from({ length: Math.ceil(bytes / RANGE_BYTES) }, (_, index) => {
    const start = index * RANGE_BYTES;
    return { key: getRangeUrl(key, index), start, bytes: Math.min(RANGE_BYTES, bytes - start) };
  });
}

/** Return the key for the beginning of a piece whose download was cut. */
export function getPartialKey(key: string): string {
  return `${key}&partial`;
}

/** Return the key of the part that a cache entry belongs to. */
export function getPartKey(key: string): string {
  return key.replace(/(&range=\d+)?(&partial)?$/, "");
}

export function findMissing(parts: FilePart[], keys: Set<string>): Piece[] {
  return parts.flatMap((part) => listPieces(part, keys)).filter(({ key }) => !keys.has(key));
}

export function isStored({ parts }: OfflineFile, keys: Set<string>): boolean {
  return !findMissing(parts, keys).length;
}

export function countMissingBytes(files: OfflineFile[], keys: Set<string>): number {
  return sumBytes(findMissing(listParts({ files }), keys));
}

export function toKeys(parts: FilePart[]): Set<string> {
  return new Set(parts.map(({ url }) => getOfflineKey(url)));
}

export function sumBytes(parts: { bytes: number }[]): number {
  return parts.reduce((sum, { bytes }) => sum + bytes, 0);
}

export function hasRoom(bytes: number, { quota = Infinity, usage = 0 }: StorageEstimate): boolean {
  return !bytes || usage + bytes + RESERVED_BYTES <= quota;
}

/**
 * Return the missing files that may be downloaded now, and how much of the allowance that takes.
 *
 * The user isn't asked again about an interrupted download. Of the rest, edits go before new files, and small before
 * large.
 */
export function chooseDownloads(
  { copy, pending }: Pick<OfflineItem, "copy" | "pending">,
  latest: Snapshot,
  keys: Set<string>,
  allowanceBytes: number,
): { chosen: OfflineFile[]; unaskedBytes: number } {
  const agreedKeys = toKeys(listParts({ files: pending?.files ?? [] }).filter(({ isFallback }) => !isFallback));
  const keptIds = new Set(copy?.files.map(({ entry }) => entry.id));
  const candidates = latest.files.filter((file) => !isStored(file, keys)).map((file) => {
    const unasked = file.parts.filter(({ url }) => !agreedKeys.has(getOfflineKey(url)));
    const reserveBytes = keptIds.has(file.entry.id) ? 0 : EDIT_RESERVE_BYTES;
    return { file, bytes: sumBytes(findMissing(unasked, keys)), reserveBytes };
  });
  candidates.sort((a, b) => a.reserveBytes - b.reserveBytes || a.file.entry.size - b.file.entry.size);
  const chosen: OfflineFile[] = [];
  let unaskedBytes = 0;
  for (const { file, bytes, reserveBytes } of candidates) {
    const isAllowed = bytes <= Math.min(MAX_UNASKED_FILE_BYTES, allowanceBytes - reserveBytes - unaskedBytes);
    if (bytes && !isAllowed) continue;
    chosen.push(file);
    unaskedBytes += bytes;
  }
  return { chosen, unaskedBytes };
}

/**
 * Divide the latest contents into what's on this device and what's missing. `chosen` may be downloaded without asking.
 *
 * A file's previous version stays, with its own date, until the new one is complete. Deleted files go immediately.
 */
export function divideSnapshot(
  previous: Pick<OfflineItem, "copy" | "pending">,
  latest: Snapshot,
  chosen: OfflineFile[],
  keys: Set<string>,
): { copy: Snapshot; pending: Snapshot | undefined } {
  const older = new Map<string, OfflineFile>();
  for (const snapshot of [previous.copy, previous.pending]) {
    for (const file of listFiles(snapshot).filter((each) => isStored(each, keys))) {
      older.set(file.entry.id, { ...file, checkedAt: file.checkedAt ?? snapshot!.checkedAt });
    }
  }
  const missing = latest.files.filter((file) => !isStored(file, keys));
  const stored = latest.files.flatMap((file) => isStored(file, keys) ? file : older.get(file.entry.id) ?? []);
  const copy = { ...latest, files: stored };
  if (!missing.length) return { copy, pending: undefined };
  const chosenIds = new Set(chosen.map(({ entry }) => entry.id));
  const files = missing.filter(({ entry }) => chosenIds.has(entry.id));
  const waiting = missing.filter(({ entry }) => !chosenIds.has(entry.id));
  return { copy, pending: { ...latest, lists: [], files, waiting } };
}
