/** Read and change the index of kept items, and check it against what the browser really has. */
import { batch, signal } from "@preact/signals";
import {
  announceOfflineChange,
  deleteOfflineCopies,
  isOfflineUrl,
  OFFLINE_CACHE,
  OFFLINE_INDEX,
  readOfflineIndex,
} from "../../lib/offline_cache.ts";
import { getCacheOwner } from "../../lib/unsaved_work.ts";
import { type Entry, offlineCopies } from "../files/index.ts";
import { findMissing, listParts, type OfflineItem, toKeys } from "./items.ts";

const INDEX_LOCK = "offline index";

export const items = signal<OfflineItem[]>([]);
/** The keys of the content in the cache. */
export const storedKeys = signal(new Set<string>());

export async function loadItems(): Promise<void> {
  await navigator.locks?.request(INDEX_LOCK, async () => {
    const all = await readItems();
    publish(all, new Set(all.length ? await listKeys(await caches.open(OFFLINE_CACHE)) : []));
  });
}

/** Change the index, and delete the content that no item needs any more. */
export async function changeItems(change: (all: OfflineItem[]) => OfflineItem[]): Promise<void> {
  await navigator.locks.request(INDEX_LOCK, async () => {
    // Open the cache first. If the session ends after this, we write to the deleted cache instead of a new one.
    const cache = await caches.open(OFFLINE_CACHE);
    const before = await readItems();
    const all = change(before);
    if (!all.length) return deleteOfflineCopies();
    const needed = toKeys(listParts(...all.flatMap(({ copy, pending }) => [copy, pending])));
    const unused = (await listKeys(cache)).filter((key) => !needed.has(key));
    const deleteUnused = () => Promise.all(unused.map((key) => cache.delete(key)));
    // Removing an item has to work on a device that's too full to write the index.
    if (all.length < before.length) await deleteUnused();
    await cache.put(OFFLINE_INDEX, new Response(JSON.stringify(all)));
    await deleteUnused();
    announceOfflineChange();
  });
  await loadItems();
}

export function updateItem(id: string, fields: Partial<OfflineItem>): Promise<void> {
  return changeItems((all) => all.map((item) => item.id === id ? { ...item, ...fields } : item));
}

export function removeItem(id: string): Promise<void> {
  return changeItems((all) => all.filter((item) => item.id !== id));
}

export function isComplete({ copy }: OfflineItem): boolean {
  return !!copy && !findMissing(listParts(copy), storedKeys.value).length;
}

async function readItems(): Promise<OfflineItem[]> {
  const all = await readOfflineIndex<OfflineItem>();
  if (all.every(({ userId }) => userId === getCacheOwner())) return all;
  // The account changed while the server was running a release without offline copies.
  await deleteOfflineCopies();
  return [];
}

async function listKeys(cache: Cache): Promise<string[]> {
  return (await cache.keys()).map(({ url }) => url.slice(location.origin.length)).filter(isOfflineUrl);
}

function publish(all: OfflineItem[], keys: Set<string>): void {
  const copies: typeof offlineCopies.value = {
    isUsed: !!all.length,
    ids: new Set(),
    files: new Map(),
    lists: new Map(),
  };
  // An unfinished download's complete files are usable too.
  const snapshots = all.filter(({ isUnavailable }) => !isUnavailable).flatMap((item) =>
    [item.copy, item.pending].flatMap((copy) => copy ? { ...item, copy } : [])
  );
  // Where items overlap, the newest copy wins.
  for (const { id, copy, sharedPath } of snapshots.sort((a, b) => a.copy.checkedAt - b.copy.checkedAt)) {
    const complete = copy.files.filter(({ parts }) => !findMissing(parts, keys).length);
    for (const { entry, parts } of complete) {
      const hasOriginal = parts.some(({ url }) => url.startsWith("/files/"));
      copies.files.set(entry.id, { ...reviveEntry(entry), offline: { checkedAt: copy.checkedAt, hasOriginal } });
      copies.ids.add(entry.id);
    }
    const isWhole = complete.length === copy.files.length;
    if (isWhole) copies.ids.add(id);
    for (const list of copy.lists) {
      const entries = list.entries.map(reviveEntry);
      const paths = sharedPath ? [list.path, sharedPath + list.path.slice(copy.href.length)] : [list.path];
      for (const path of paths) copies.lists.set(path, { ...list, path, entries, offlineAt: copy.checkedAt });
      const hasFiles = list.entries.every((entry) => entry.isFolder || copies.ids.has(entry.id));
      if (isWhole && hasFiles && list.id) copies.ids.add(list.id);
    }
  }
  batch(() => {
    items.value = all;
    storedKeys.value = keys;
    offlineCopies.value = copies;
  });
}

/** Restore the dates that JSON turned into strings. */
function reviveEntry(entry: Entry): Entry {
  return { ...entry, modifiedAt: new Date(entry.modifiedAt), motions: entry.motions?.map(reviveEntry) };
}
