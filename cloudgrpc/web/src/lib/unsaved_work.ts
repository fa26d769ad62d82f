/**
 * Look after the files and text edits that exist only on this device. They outlive their session, and each belongs to
 * one account: the one in its `userId`, or otherwise the one that was last signed in here.
 */
import { inDestinations, inDrafts, inKeptFiles, type InStore, type KeptFile } from "./database.ts";

/** localStorage key: the ID of the account that was last signed in here. */
export const CACHE_OWNER = "cached-account";
/** sessionStorage key: set when files from another app were dropped, until this tab has told the user. */
export const DROPPED_FILES = "dropped-files";

interface OwnedRecord {
  key: string;
  userId?: string | undefined;
}

let hasAskedToPersist = false;

/** Return the account that was last signed in here. It's known even if the web app started offline without a cache. */
export function getCacheOwner(): string | undefined {
  return localStorage.getItem(CACHE_OWNER) ?? undefined;
}

/** Ask the browser not to evict our data when the device runs low on storage. */
export function requestPersistentStorage(): void {
  if (!hasAskedToPersist) navigator.storage?.persist?.().catch(() => {});
  hasAskedToPersist = true; // Firefox asks the user every time
}

/** Return the current account's kept files. */
export function listKeptFiles(): Promise<KeptFile[]> {
  return listOwn(inKeptFiles);
}

/** Return the current account's unsaved text edits. */
export function listDrafts(): Promise<(OwnedRecord & { name: string })[]> {
  return listOwn(inDrafts);
}

/** Check that a kept file isn't one of the backup's copies, whose originals are still on the phone. */
export function isOnlyCopy({ target, isConfirmed }: KeptFile): boolean {
  return !!target || !isConfirmed;
}

/** Check whether a file came from another app, and no signed-in account has seen it yet. */
export function isUnclaimed({ userId, isConfirmed, target, scan }: KeptFile): boolean {
  return !userId && !isConfirmed && !target && !scan;
}

/** Record who owns the files from other apps. The service worker that stores them doesn't know who is signed in. */
export function claimSharedFiles(userId: string): Promise<unknown> {
  return replaceEach<KeptFile>(inKeptFiles, (kept) => isUnclaimed(kept) ? { ...kept, userId } : kept);
}

/**
 * Hide an account's unsaved work from whoever signs in next.
 *
 * Files that arrived from another app after the session had ended could be either person's, so neither gets them.
 */
export async function setAsideUnsavedWork(userId: string): Promise<void> {
  if ((await listKeptFiles()).some(isUnclaimed)) sessionStorage.setItem(DROPPED_FILES, "yes");
  await Promise.all([
    replaceEach<KeptFile>(
      inKeptFiles,
      (kept) => kept.userId || !isOnlyCopy(kept) || isUnclaimed(kept) ? kept : { ...kept, userId },
    ),
    // A draft's key is its file's ID, and the next account may edit the same shared file.
    replaceEach(
      inDrafts,
      (draft) => draft.userId ? draft : { ...draft, key: getDraftKey(draft.key, userId), userId },
    ),
  ]);
  await deleteWhere(({ userId }) => !userId);
}

/** Return the key of an account's draft for a file. */
export function getDraftKey(fileId: string, userId = getCacheOwner()): string {
  return `${userId} ${fileId}`;
}

/** Delete the current account's unsaved work, but nobody else's. */
export function deleteUnsavedWork(): Promise<unknown> {
  return deleteWhere(isOwn);
}

function isOwn({ userId }: OwnedRecord): boolean {
  return !userId || userId === getCacheOwner();
}

async function listOwn<T extends OwnedRecord>(inStore: InStore): Promise<T[]> {
  return (await inStore<T[]>("readonly", (store) => store.getAll()) ?? []).filter(isOwn);
}

function deleteWhere(isDeleted: (record: OwnedRecord) => boolean): Promise<unknown> {
  return Promise.all(
    [inKeptFiles, inDrafts, inDestinations].map((inStore) =>
      replaceEach(inStore, (record) => isDeleted(record) ? undefined : record)
    ),
  );
}

/** Replace a store's records in one transaction. A record is deleted if `replace` returns undefined. */
function replaceEach<T extends OwnedRecord>(inStore: InStore, replace: (record: T) => T | undefined): Promise<unknown> {
  return inStore("readwrite", (store) => {
    const request = store.getAll();
    request.onsuccess = () => {
      for (const record of request.result) {
        const next = replace(record);
        if (next?.key !== record.key) store.delete(record.key);
        if (next && next !== record) store.put(next);
      }
    };
  });
}
