/** State that this browser keeps between backups: the backed-up folders and the photos marked as unwanted. */
import { signal } from "@preact/signals";
import { inBackupFolders, inUnwantedPhotos } from "../../lib/database.ts";
import { BACKUP_FOLDER, LAST_BACKUP } from "../../lib/offline.ts";
import { convertBackupFolder, type OldFolderFields } from "../../lib/old_formats.ts";

/** Adds the Chrome-only methods that are missing from TypeScript's types. */
export interface FolderHandle extends FileSystemDirectoryHandle {
  queryPermission(): Promise<PermissionState>;
  requestPermission(): Promise<PermissionState>;
}

/** A folder on this device. */
export interface Folder {
  key: string;
  name: string;
  readAt: number;
  /** A handle for reopening the folder. Only some browsers provide one. */
  handle?: FolderHandle | undefined;
}

export interface RememberedFolder extends Folder {
  /** The files in the folder when the user last confirmed a backup. Its contents may have changed since. */
  paths: string[];
  /** The `readAt` of the folder's last backup that finished with no missed files. */
  backedUpAt?: number | undefined;
}

type StoredFolder = RememberedFolder | Folder & OldFolderFields;

export const rememberedFolders = signal<RememberedFolder[]>([]);

/**
 * The marks (fingerprints) of photos that the user doesn't want to upload or keep. Editing a photo changes its mark.
 */
export const unwantedMarks = signal<ReadonlySet<string>>(new Set());

/**
 * Reload `rememberedFolders` and `unwantedMarks`, which another tab may have changed, and return the folders.
 *
 * Storage may be unavailable in a private window.
 */
export async function loadRemembered(): Promise<RememberedFolder[]> {
  const marks = await inUnwantedPhotos<IDBValidKey[]>("readonly", (store) => store.getAllKeys());
  if (marks) unwantedMarks.value = new Set(marks.map(String));
  const records = await inBackupFolders<StoredFolder[]>("readonly", (store) => store.getAll());
  const folders = records?.map((record) => "entries" in record ? convertBackupFolder(record) : record);
  if (folders) rememberedFolders.value = sortByName(folders);
  return rememberedFolders.value;
}

/** Add or update a remembered folder, with the files that the user has agreed to upload. */
export function rememberFolder(folder: Folder, paths: string[]): Promise<void> {
  const earlier = rememberedFolders.value.find(({ key }) => key === folder.key);
  return saveFolder({ ...folder, paths, backedUpAt: earlier?.backedUpAt });
}

export async function forgetFolder(folder: Folder): Promise<void> {
  publish(rememberedFolders.value.filter(({ key }) => key !== folder.key));
  await inBackupFolders("readwrite", (store) => store.delete(folder.key));
}

/** Record that a backup finished with no missed files. `folderKeys` is empty for individually picked photos. */
export async function markBackedUp(folderKeys: string[]): Promise<void> {
  const folders = await loadRemembered();
  if (!folders.length) localStorage.setItem(LAST_BACKUP, new Date().toISOString());
  const complete = folders.filter(({ key }) => folderKeys.includes(key));
  await Promise.all(complete.map((folder) => saveFolder({ ...folder, backedUpAt: folder.readAt })));
}

export async function setUnwanted(marks: string[], isUnwanted: boolean): Promise<void> {
  const changed = new Set(unwantedMarks.value);
  for (const mark of marks) {
    if (isUnwanted) changed.add(mark);
    else changed.delete(mark);
  }
  unwantedMarks.value = changed;
  await inUnwantedPhotos("readwrite", (store) => {
    for (const key of marks) {
      if (isUnwanted) store.put({ key });
      else store.delete(key);
    }
  });
}

async function saveFolder(folder: RememberedFolder): Promise<void> {
  publish([...rememberedFolders.value.filter(({ key }) => key !== folder.key), folder]);
  await inBackupFolders("readwrite", (store) => store.put(folder));
}

/** Update the signal, and the two localStorage entries that other views read without loading this module. */
function publish(folders: RememberedFolder[]): void {
  rememberedFolders.value = sortByName(folders);
  if (folders.some(({ handle }) => handle)) localStorage.setItem(BACKUP_FOLDER, "yes");
  else localStorage.removeItem(BACKUP_FOLDER);

  // The device's backup is only as recent as its least recently backed-up folder.
  const oldestMs = Math.min(...folders.map(({ backedUpAt = 0 }) => backedUpAt));
  if (folders.length && oldestMs) localStorage.setItem(LAST_BACKUP, new Date(oldestMs).toISOString());
  else localStorage.removeItem(LAST_BACKUP);
}

function sortByName(folders: RememberedFolder[]): RememberedFolder[] {
  return folders.sort((one, other) => one.name.localeCompare(other.name));
}
