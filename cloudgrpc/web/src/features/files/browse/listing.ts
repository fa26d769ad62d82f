/** The list being shown (a folder, search results or another list), kept up to date. Previews step through it too. */
import { batch, computed, effect, signal, untracked } from "@preact/signals";
import { ApiError, call, isError, isOnline } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import { address, go, parse, pathTo } from "../../../lib/router.ts";
import type { AlbumInfo, SharedFileEntry } from "../../../lib/rpc_types.ts";
import { isSignedIn, refreshStorage } from "../../../lib/session.ts";
import { type Entry, namesIn, type Parent } from "../entries.ts";
import { order } from "./layout.ts";
import { photoFilterAt, timelineAddress } from "./photo_filter.ts";
import { folderAt, readList, type SharedTop } from "./reading.ts";
import { NOTHING, selection, without } from "./selection.ts";
import { comparing, ordered, sortedAgain } from "./sorting.ts";
import { type Month, ofMonths, recounted, rewritten } from "./timeline.ts";

export interface Listing extends Parent {
  /** The list's URL, or "" when no list is shown. */
  path: string;
  /** The folder ID: "" for the user's root folder, and undefined for a search or while the ID is unknown. */
  id?: string;
  stamp?: string;
  hasMembers?: boolean;
  /** The newest items shared with the user. Only set for the user's root folder. */
  shares?: SharedFileEntry[];
  hasWaitingShares?: boolean;
  /** The number of photo sidecar files in the folder that are left out of `entries`. */
  sideFileCount?: number;
  /** Only set for the list of hidden items. */
  hidesScreenshots?: boolean;
  /** Sorted by name, except for photos and recent files, which are sorted by date. */
  entries: Entry[];
  /** Only set for the photo timeline, where `entries` contains just the photos that have been needed so far. */
  months?: Month[];
  shared?: SharedTop;
  album?: AlbumInfo;
  /** Whether the number of photos fetched differs from the earlier count. */
  isMiscounted?: boolean;
  isComplete: boolean;
  error?: unknown;
}

const REMEMBERED = 12; // Cached lists load instantly on Back and Forward, even offline.
const LOOK_MS = 3000;
const PHOTOS_PAUSE_MS = 10_000;
// To save mobile data, the polling interval grows to a tenth of the time since the user's last input.
const BACKOFF = 10;
const CHANGING_LOOK_MS = 15_000;
const IDLE_LOOK_MS = 60_000;
const TOUCHES = ["pointermove", "pointerdown", "keydown", "wheel", "focus", "visibilitychange"];

export const listing = signal<Listing>(unread(""));
/** The entries in the user's chosen sort order. */
export const shown = computed(() => {
  const { path, entries } = listing.value;
  return isByDate(path) ? entries : ordered(entries, order.value);
});
export const shownIds = computed(() => shown.value.map(({ id }) => id));
export const picked = computed(() => shown.value.filter(({ id }) => selection.value.picked.has(id)));
/** The number of times a list has been refreshed. Every change causes a refresh. */
export const reads = signal(0);
/** A counter that increments whenever a view without a file list may poll for changes. */
export const looks = signal(0);

const remembered = new Map<string, Listing>();
const confirmed = new Map<string, Date>();
const wanted = computed(() => {
  const { place, query, path } = address.value;
  const list = parse(place === "preview" ? query.get("in") ?? "/shared" : path);
  if (!isSignedIn.value) return "";
  if (list.place === "search") return `/search?${list.query}`;
  if (["recent", "favourites", "hidden"].includes(list.place)) return `/${list.place}`;
  if (list.place === "photos") {
    // A viewer opened from "On this day" steps through the photos in that row.
    if (place === "preview" && list.query.has("today")) return list.path;
    return timelineAddress(photoFilterAt(list.path), list.query.get("album") ?? "");
  }
  if (list.place === "albums" && list.parts.length) return `/albums/${list.parts[0]}`;
  if (!isFolderList(list.path)) return "";
  const { names, base } = folderAt(list);
  return pathTo(names, base);
});
let isReading = false;
let changing = 0;

/** Return whether the URL points to a folder, rather than a list of files from several folders. */
export function isFolderList(path: string): boolean {
  const { place, parts } = parse(path);
  return !!path && (place === "files" || (place === "shared" && parts.length > 0));
}

export function isByDate(path: string): boolean {
  return /^\/(photos|recent|albums|hidden)/.test(path);
}

/** Return a folder's display name. */
export function nameOf({ names, top, base }: Parent): string {
  return names.at(-1) ?? (top || t(base === "/files" ? "Files" : "Shared"));
}

/** Return when the server last confirmed that the list was up to date. */
export function confirmedAt(): Date | undefined {
  return confirmed.get(listing.value.path);
}

/** Keep the list in sync with the URL, and poll for changes made on other devices. */
export function watchListing(): void {
  effect(() => {
    const path = wanted.value;
    untracked(() => open(path));
  });
  let touchedAt = performance.now();
  let lookedAt = touchedAt;
  for (const kind of TOUCHES) addEventListener(kind, () => touchedAt = performance.now());
  const again = async () => {
    const before = reads.value;
    const now = performance.now();
    if (now - lookedAt >= Math.min((now - touchedAt) / BACKOFF, IDLE_LOOK_MS)) {
      lookedAt = now;
      await look();
    }
    const hasChanged = reads.value !== before;
    // More changes are likely to follow a change, so partly reset the backoff.
    if (hasChanged) touchedAt = Math.max(touchedAt, now - CHANGING_LOOK_MS * BACKOFF);
    // Refresh a large list less often if it keeps changing.
    const { entries, months } = listing.value;
    const pauseMs = months ? PHOTOS_PAUSE_MS : entries.length / 2;
    setTimeout(again, hasChanged ? LOOK_MS + pauseMs : LOOK_MS);
  };
  setTimeout(again, LOOK_MS);
  document.addEventListener("visibilitychange", look);
}

/** Reload the list. The old list stays visible until the new one has fully loaded. */
export async function refresh(): Promise<void> {
  const read = reads.value = reads.peek() + 1;
  const { path, isComplete } = listing.value;
  isReading = !!path;
  if (!path) return;
  let fresh: Partial<Listing> & Pick<Listing, "entries"> = { entries: [], error: undefined, isMiscounted: false };
  try {
    for await (const part of readList(parse(path))) {
      if (read !== reads.peek()) return;
      fresh = { ...fresh, ...part.about, entries: fresh.entries.concat(part.entries) };
      if (!isComplete && !fresh.months) show(fresh);
    }
    if (read !== reads.peek()) return;
    if (isOnline.value) confirmed.set(path, new Date());
    const months = fresh.months && recounted(listing.value.months ?? [], fresh.months);
    show({ ...fresh, ...months && ofMonths(months), isComplete: true });
  } catch (error) {
    if (read === reads.peek()) await fail(error);
  } finally {
    if (read === reads.peek()) isReading = false;
  }
}

/**
 * Pause polling until `change` finishes.
 *
 * Otherwise, each poll would fetch the partly changed list, plus any thumbnails that moved into view.
 */
export function withoutLooking<T>(change: Promise<T>): Promise<T> {
  changing++;
  return change.finally(() => changing--);
}

/** Remove entries from the list immediately, because reloading a large folder takes seconds. */
export function hide(entries: Entry[]): void {
  const gone = new Set(entries.map(({ id }) => id));
  rewrite((known) => known.filter(({ id }) => !gone.has(id)));
}

/** Update the displayed entries without waiting for the list to reload. */
export function rewrite(change: (entries: Entry[]) => Entry[]): void {
  const { entries, months } = listing.value;
  show(months ? ofMonths(rewritten(months, change)) : { entries: change(entries) });
}

function unread(path: string): Listing {
  return { ...folderAt(parse(path)), path, id: path === "/" ? "" : undefined, entries: [], isComplete: false };
}

function open(path: string): void {
  const last = listing.value;
  remembered.delete(last.path);
  if (last.isComplete && !last.shared) remembered.set(last.path, last);
  if (remembered.size > REMEMBERED) remembered.delete([...remembered.keys()][0]);
  batch(() => {
    listing.value = remembered.get(path) ?? unread(path);
    selection.value = { ...NOTHING, current: last.id ?? "" }; // After going up, focus the folder just left.
  });
  refresh();
}

export function show(fresh: Partial<Listing> & Pick<Listing, "entries">): void {
  const { path, entries: known } = listing.value;
  const entries = isByDate(path) ? fresh.entries : sortedAgain(known, fresh.entries, comparing());
  const gone = new Set(shownIds.value);
  for (const { id } of entries) gone.delete(id);
  batch(() => {
    if (gone.size) selection.value = without(selection.value, shownIds.value, gone);
    listing.value = { ...listing.value, ...fresh, entries };
  });
}

async function fail(error: unknown): Promise<void> {
  const { id, path, isComplete, permission } = listing.value;
  const isGone = isError(error, "not_found");
  if (isComplete && !isGone) return stopIfSignedOut(error);
  // Another device may have renamed or moved the folder.
  const moved = isGone && id && permission === "own" &&
    await call("FileService/ResolvePath", { folderId: id }).catch(() => undefined);
  if (listing.value.path !== path) return;
  listing.value = { ...unread(path), error };
  if (moved && address.value.place === "files") go(pathTo(namesIn(moved.path)), { replace: true });
}

async function look(): Promise<void> {
  const { id, path, stamp, error, months, shared, isMiscounted } = listing.value;
  if (document.hidden || isReading || changing || !isOnline.value) return;
  if (error instanceof ApiError && error.isOffline) return refresh();
  if (!path) looks.value++;
  if (!stamp) return;
  // A photo gets its date when the server processes it, which doesn't affect the change token. The new date may move it
  // out of the months that have been fetched.
  const hasUnread = months?.some(({ entries, fresh }) => entries.slice(0, fresh).some(({ media }) => media?.isUnread));
  if (hasUnread || isMiscounted) return refresh();
  try {
    const now = await call("FileService/ListFiles", {
      folderId: shared?.folderId ?? id,
      pageSize: 1,
      knownStamp: stamp,
    });
    if (now.stamp === stamp) confirmed.set(path, new Date());
    else await Promise.all([refresh(), refreshStorage()]);
  } catch (error) {
    if (isError(error, "not_found")) await refresh();
    stopIfSignedOut(error);
  }
}

/** Stop polling if the user declined to sign in again. Prompting on every poll would send an email each time. */
function stopIfSignedOut(error: unknown): void {
  if (isError(error, "session_ended")) listing.value = { ...listing.value, stamp: undefined };
}
