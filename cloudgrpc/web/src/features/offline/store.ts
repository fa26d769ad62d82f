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
import { hasFailedWrite, setFailedWrite } from "./data_limits.ts";
import {
  getPartKey,
  isOriginal,
  isStored,
  isVideoCopy,
  listFiles,
  listParts,
  type OfflineItem,
  type OfflineTarget,
  type Snapshot,
  toKeys,
} from "./items.ts";

type Copies = typeof offlineCopies.value;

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
    const all = change(await readItems());
    if (!all.length) return deleteOfflineCopies();
    const needed = toKeys(listParts(...all.flatMap(({ copy, pending }) => [copy, pending])));
    const unused = (await listKeys(cache)).filter((key) => !needed.has(getPartKey(key)));
    // This comes first, because it has to work on a device that's too full to write the index.
    await Promise.all(unused.map((key) => cache.delete(key)));
    await cache.put(OFFLINE_INDEX, new Response(JSON.stringify(all)));
    announceOfflineChange();
  });
  await loadItems();
}

export function updateItem(id: string, fields: Partial<OfflineItem>): Promise<void> {
  return changeItems((all) => all.map((item) => item.id === id ? { ...item, ...fields } : item));
}

export function removeItem(id: string): Promise<void> {
  setFailedWrite(id, false);
  return changeItems((all) => all.filter((item) => item.id !== id));
}

/** Check whether everything in an item is on this device, and current as far as we know. */
export function isComplete({ id }: OfflineTarget): boolean {
  return offlineCopies.value.ids.has(id);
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
  const copies: Copies = { isUsed: !!all.length, ids: new Set(), files: new Map(), lists: new Map() };
  const available = all.filter(({ isUnavailable }) => !isUnavailable);
  // An unfinished download's complete files are usable too. Where items overlap, the newest snapshot wins.
  const snapshots = available
    .flatMap((item) => [item.copy, item.pending].flatMap((snapshot) => snapshot ? { item, snapshot } : []))
    .sort((a, b) => a.snapshot.checkedAt - b.snapshot.checkedAt);
  for (const { snapshot } of snapshots) addFiles(copies, snapshot, keys);
  for (const { item, snapshot } of snapshots) addLists(copies, item, snapshot);
  for (const { id, copy, pending } of available) {
    const entries = [
      ...listFiles(copy).map(({ entry }) => entry),
      ...copy?.lists.flatMap(({ entries }) => entries) ?? [],
    ];
    const isWhole = copy && !pending && !hasFailedWrite(id) && entries.every((entry) => copies.ids.has(entry.id));
    if (isWhole) copies.ids.add(id);
    else copies.ids.delete(id);
  }
  batch(() => {
    items.value = all;
    storedKeys.value = keys;
    offlineCopies.value = copies;
  });
}

function addFiles({ files, ids }: Copies, snapshot: Snapshot, keys: Set<string>): void {
  for (const file of listFiles(snapshot)) {
    const { entry, parts, checkedAt = snapshot.checkedAt } = file;
    if (!isStored(file, keys)) ids.delete(entry.id);
    else if (checkedAt >= (files.get(entry.id)?.offline?.checkedAt ?? 0)) {
      const hasPages = parts.some(({ url }) => url.startsWith("/pages/"));
      const videoUrl = parts.find(isVideoCopy)?.url;
      const offline = {
        checkedAt,
        hasOriginal: parts.some(isOriginal),
        hasPages,
        videoUrl,
        isOutdated: !!file.checkedAt,
      };
      files.set(entry.id, { ...reviveEntry(entry), offline });
      ids.add(entry.id);
    }
  }
}

function addLists({ files, ids, lists }: Copies, { id, sharedPath }: OfflineItem, snapshot: Snapshot): void {
  // Subfolders come after their parent, whose mark depends on theirs.
  for (const list of [...snapshot.lists].reverse()) {
    const entries = list.entries.map(reviveEntry).map((entry) => {
      const copy = files.get(entry.id);
      if (!copy || copy.version >= entry.version) return entry;
      ids.delete(entry.id);
      // The row describes the version that will open.
      const { version, size, modifiedAt, media, author } = copy;
      return { ...entry, version, size, modifiedAt, media, author };
    });
    const paths = sharedPath ? [list.path, sharedPath + list.path.slice(snapshot.href.length)] : [list.path];
    for (const path of paths) lists.set(path, { ...list, path, entries, offlineAt: snapshot.checkedAt });
    if (!list.id) continue;
    // After a failed write, the index itself may be out of date.
    if (entries.every((entry) => ids.has(entry.id)) && !hasFailedWrite(id)) ids.add(list.id);
    else ids.delete(list.id);
  }
}

/** Restore the dates that JSON turned into strings. */
function reviveEntry(entry: Entry): Entry {
  return { ...entry, modifiedAt: new Date(entry.modifiedAt), motions: entry.motions?.map(reviveEntry) };
}
