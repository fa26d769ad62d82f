/** Reads folders on this device: either one that the user picks, or remembered folders that the browser can reopen. */
import { isPhoto } from "../../lib/kinds.ts";
import { randomId } from "../../lib/random.ts";
import { openFilePicker, runInWorker, toUploadItem } from "../transfers/index.ts";
import type { Item } from "./staged_files.ts";
import { type Folder, type FolderHandle, loadRemembered, unwantedMarks } from "./saved_state.ts";

const MAX_CONCURRENT_READS = 16;

const browser = globalThis as { showDirectoryPicker?(options: { id: string; startIn: string }): Promise<FolderHandle> };

/** A folder and all its files, including those in subfolders, as of `folder.readAt`. */
export interface FolderScan {
  folder: Folder;
  items: Item[];
}

/** A callback that receives the number of files found so far. */
type ProgressCallback = (count: number) => void;

/**
 * Let the user pick a folder that can be scanned again later. Return undefined if they cancel. Raises: DOMException.
 *
 * Chrome's handles silently leave out the files and subfolders whose names it considers unsafe, such as "Why?.jpg" or
 * "Paris etc.". A folder that is only read once should use `openFilePicker`, which lists everything.
 */
export async function chooseFolder(progress: ProgressCallback = () => {}): Promise<FolderScan | undefined> {
  if (browser.showDirectoryPicker) {
    const handle = await browser.showDirectoryPicker({ id: "camera", startIn: "pictures" })
      .catch((error) => error.name === "AbortError" ? undefined : Promise.reject(error));
    return handle && await scanFolder(await getFolderKey(handle.name, handle), handle, progress);
  }
  const items = toItems(await openFilePicker("folder"));
  if (!items.length) return;
  const [name] = items[0].path.split("/");
  return { folder: { key: await getFolderKey(name), name, readAt: Date.now() }, items };
}

/** Request permission to read a remembered folder again. Browsers only prompt right after a click or tap. */
export async function requestPermission({ handle }: Folder): Promise<void> {
  await handle?.requestPermission().catch(() => {});
}

/** Rescan a remembered folder. Return undefined if it's gone, or if there's no handle or permission. */
export async function rescanFolder(
  folder: Folder,
  progress: ProgressCallback = () => {},
): Promise<FolderScan | undefined> {
  const handle = await getPermittedHandle(folder);
  return handle && await scanFolder(folder.key, handle, progress).catch(() => undefined);
}

/** Count the new photos in the remembered folders, excluding unwanted ones. Works offline. */
export async function countNewPhotos(): Promise<number> {
  let count = 0;
  for (const folder of await loadRemembered()) {
    const handle = await getPermittedHandle(folder);
    const files = handle ? await listFiles(handle, handle.name).catch(() => []) : [];
    const known = new Set(folder.paths);
    const gained = files.filter(([path]) => !known.has(path) && !isHidden(path));
    for (const [, one] of gained) {
      if (isPhoto({ name: one.name, type: "" }) && !await isUnwanted(one)) count++;
    }
  }
  return count;
}

/**
 * Check whether the user has marked a file as unwanted.
 *
 * The file is only read if at least one photo has been marked. An unreadable file counts as wanted.
 */
async function isUnwanted(handle: FileSystemFileHandle): Promise<boolean> {
  if (!unwantedMarks.value.size) return false;
  const mark = await handle.getFile().then((file) => runInWorker("mark", file)).catch(() => undefined);
  return unwantedMarks.value.has(mark ?? "");
}

export function toItems(files: File[]): Item[] {
  return sortNewestFirst(files.map(toUploadItem).map(({ file, path }) => createItem(file, path)));
}

export function createItem(file: File, path: string): Item {
  return { key: randomId(), file, path, isConfirmed: false, aside: getSkipReason(file, path) };
}

function getSkipReason(file: File, path: string): Item["aside"] {
  if (isHidden(path)) return "hidden";
  // A file that the user picked individually is always included, whatever its type.
  return path.includes("/") && !isPhoto(file) ? "other" : undefined;
}

/** Android keeps its thumbnails and its own trash under names that start with a dot. */
function isHidden(path: string): boolean {
  return /(^|\/)\./.test(path);
}

/**
 * Return the key of the matching remembered folder, or a new key if there isn't one.
 *
 * If either folder has no handle, they're matched by name alone.
 */
async function getFolderKey(name: string, handle?: FolderHandle): Promise<string> {
  for (const known of await loadRemembered()) {
    if (known.name !== name) continue;
    if (!handle || !known.handle) return known.key;
    if (await handle.isSameEntry(known.handle).catch(() => false)) return known.key;
  }
  return randomId();
}

async function getPermittedHandle({ handle }: Folder): Promise<FolderHandle | undefined> {
  const permission = await handle?.queryPermission().catch(() => undefined);
  return permission === "granted" ? handle : undefined;
}

/** Scan a folder recursively. Raises: DOMException, if the folder no longer exists. */
async function scanFolder(key: string, handle: FolderHandle, progress: ProgressCallback): Promise<FolderScan> {
  progress(0);
  const folder = { key, name: handle.name, readAt: Date.now(), handle };
  const found = await listFiles(handle, handle.name);
  const items: Item[] = [];
  for (let start = 0; start < found.length; start += MAX_CONCURRENT_READS) {
    await Promise.all(
      found.slice(start, start + MAX_CONCURRENT_READS).map(async ([path, one]) => {
        const file = await one.getFile().catch(() => undefined);
        items.push({ ...createItem(file ?? new File([], one.name), path), isInFolder: true, isUnreadable: !file });
      }),
    );
    progress(items.length);
  }
  return { folder, items: sortNewestFirst(items) };
}

export function sortNewestFirst(items: Item[]): Item[] {
  return items.sort((one, other) => other.file.lastModified - one.file.lastModified);
}

async function listFiles(folder: FileSystemDirectoryHandle, path: string): Promise<[string, FileSystemFileHandle][]> {
  let found: [string, FileSystemFileHandle][] = [];
  for await (const one of folder.values()) {
    if (one.kind === "file") found.push([`${path}/${one.name}`, one as FileSystemFileHandle]);
    else found = found.concat(await listFiles(one as FileSystemDirectoryHandle, `${path}/${one.name}`));
  }
  return found;
}
