/** The IndexedDB stores in this browser. Every record has a `key` field. */
import { evictOfflineContent, isDeviceFull } from "./offline_cache.ts";

/** Run `work` in one transaction. Returns undefined on failure, since private windows may have no storage at all. */
export type InStore = <T>(
  mode: IDBTransactionMode,
  work: (store: IDBObjectStore) => IDBRequest<T> | void,
) => Promise<T | undefined>;

/** Uploads that can resume when the same files are added again. */
export const inUploads = defineStore("cloudgrpc", "uploads");
/** Files waiting to be backed up or uploaded, and the pages of an unfinished scan. */
export const inKeptFiles = defineStore("cloudgrpc-backup", "files", { isUnsavedWork: true });
/** Backed-up folders, each with the files it contained at its last backup. */
export const inBackupFolders = defineStore("cloudgrpc-backup-folder", "folder");
/** Photos on this device that the user doesn't want, keyed by the photo's `mark`. */
export const inUnwantedPhotos = defineStore("cloudgrpc-unwanted", "photos");
/** Unsaved text edits. */
export const inDrafts = defineStore("cloudgrpc-drafts", "drafts", { isUnsavedWork: true });
/** The names and folders chosen for kept files that haven't been saved yet. */
export const inDestinations = defineStore("cloudgrpc-destinations", "destinations", { isUnsavedWork: true });
/** Thumbnail requests whose responses may be in the browser's HTTP cache. */
export const inThumbnailBatches = defineStore("cloudgrpc-thumbnails", "batches");

export interface KeptFile {
  key: string;
  file: File;
  /** The file's path, including the folders it was chosen with. */
  path: string;
  /** False for a file shared from another app, until the user agrees to upload it. */
  isConfirmed: boolean;
  /** The destination of an upload that isn't part of a backup, the account that owns it, and the tab that sends it. */
  target?: { folderId: string; path: string; name?: string | undefined };
  userId?: string | undefined;
  tab?: string;
  /** Only set for a page of an unfinished scan. `turns` counts clockwise quarter turns. */
  scan?: { position: number; width: number; height: number; turns: number };
}

/** On a full device, unsaved work takes the place of offline copies, which can be downloaded again. */
function defineStore(database: string, name: string, { isUnsavedWork = false } = {}): InStore {
  let opened: Promise<IDBDatabase> | undefined;
  const inStore: InStore = async <T>(
    mode: IDBTransactionMode,
    work: (store: IDBObjectStore) => IDBRequest<T> | void,
  ) => {
    try {
      const transaction = (await (opened ??= openDatabase(database, name))).transaction(name, mode);
      const request = work(transaction.objectStore(name));
      return await new Promise<T | undefined>((resolve, reject) => {
        transaction.oncomplete = () => resolve(request ? request.result : undefined);
        transaction.onabort = () => reject(transaction.error);
      });
    } catch (error) {
      const hasMadeRoom = isUnsavedWork && isDeviceFull(error) && await evictOfflineContent().catch(() => false);
      return hasMadeRoom ? inStore(mode, work) : undefined;
    }
  };
  return inStore;
}

function openDatabase(database: string, store: string): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(database, 1);
    request.onupgradeneeded = () => request.result.createObjectStore(store, { keyPath: "key" });
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}
