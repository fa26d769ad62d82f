/** The model of what's kept offline, and the rules that need no I/O. */
import type { Kind } from "../../lib/kinds.ts";
import { getOfflineKey } from "../../lib/offline_cache.ts";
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

export interface OfflineFile {
  entry: Entry;
  parts: FilePart[];
}

/** An item's contents at one point in time. */
export interface Snapshot {
  name: string;
  /** The URL that opens the item. */
  href: string;
  /** Only set for a folder. */
  changeToken?: string | undefined;
  files: OfflineFile[];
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
  /** The last copy that was downloaded completely. */
  copy?: Snapshot | undefined;
  /** The download that's in progress, or was interrupted. */
  pending?: Snapshot | undefined;
}

const MAX_UNASKED_BYTES = 5 << 20;
/** The space that's left for scans and photos that are waiting to upload. */
const RESERVED_BYTES = 50 << 20;

export function listParts(...snapshots: (Pick<Snapshot, "files"> | undefined)[]): FilePart[] {
  const parts = snapshots.flatMap((snapshot) => snapshot?.files.flatMap(({ parts }) => parts) ?? []);
  return [...new Map(parts.map((part) => [getOfflineKey(part.url), part])).values()];
}

export function findMissing(parts: FilePart[], keys: Set<string>): FilePart[] {
  return parts.filter(({ url }) => !keys.has(getOfflineKey(url)));
}

export function toKeys(parts: FilePart[]): Set<string> {
  return new Set(parts.map(({ url }) => getOfflineKey(url)));
}

export function sumBytes(parts: FilePart[]): number {
  return parts.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Check whether to ask before a download. The user isn't asked again about the parts of an interrupted one. */
export function needsConsent(missing: FilePart[], agreed: FilePart[]): boolean {
  return sumBytes(findMissing(missing, toKeys(agreed.filter(({ isFallback }) => !isFallback)))) > MAX_UNASKED_BYTES;
}

export function hasRoom(bytes: number, { quota = Infinity, usage = 0 }: StorageEstimate): boolean {
  return !bytes || usage + bytes + RESERVED_BYTES <= quota;
}

/** Return a copy without the files that the server no longer lists in it. */
export function withoutRemovedFiles(copy: Snapshot, latest: Snapshot): Snapshot {
  const ids = new Set(latest.files.map(({ entry }) => entry.id));
  return {
    ...copy,
    href: latest.href,
    lists: latest.lists,
    files: copy.files.filter(({ entry }) => ids.has(entry.id)),
  };
}
