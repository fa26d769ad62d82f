/**
 * Stores copies of a backup's next files in the browser, so that the backup can resume after a restart. A page can't
 * reopen the phone's files by itself, and copying all of them would fill up the phone.
 */
import { inKeptFiles, type KeptFile } from "../../lib/database.ts";
import { listKeptFiles } from "../../lib/unsaved_work.ts";

const MAX_BYTES = 300 << 20;
const TRANSACTION_BYTES = 16 << 20; // a reload loses the current transaction, but one per file is too slow

export interface Item extends KeptFile {
  /** Whether the browser has stored a copy. */
  isKept?: boolean;
  /** Whether the file is in a folder that the page can reopen, in which case it doesn't need a copy. */
  isInFolder?: boolean;
  isUnreadable?: boolean;
  /** The reason the file is only uploaded on request: it isn't a photo, or it's hidden. */
  aside?: "other" | "hidden" | undefined;
}

export async function loadStoredItems(): Promise<Item[]> {
  const all = await listKeptFiles();
  return all.filter(({ target, scan }) => !target && !scan).map((kept) => ({ ...kept, isKept: true }));
}

let writeQueue: Promise<unknown> = Promise.resolve();

/**
 * Store copies of as many of the first items as fit, and mark them as confirmed for upload.
 *
 * `items` may change while this runs.
 */
export function storeNextItems(items: ReadonlySet<Item>): Promise<unknown> {
  return writeQueue = writeQueue.then(async () => {
    if ([...items].every(({ isInFolder }) => isInFolder)) return;
    const { quota = Infinity } = await navigator.storage?.estimate().catch(() => undefined) ?? {};
    let freeBytes = Math.min(MAX_BYTES, quota / 2);
    for (const { file, isKept } of items) if (isKept) freeBytes -= file.size;
    const wanted = [...items].filter(({ file, isKept, isConfirmed, isInFolder }) => {
      if (isKept || isInFolder || file.size > freeBytes) return isKept && !isConfirmed;
      freeBytes -= file.size;
      return true;
    });
    while (wanted.length) {
      let bytes = 0;
      const end = wanted.findIndex(({ file }) => (bytes += file.size) > TRANSACTION_BYTES);
      const step = wanted.splice(0, end + 1 || wanted.length).filter((item) => items.has(item));
      const kept = step.map(({ key, file, path }): KeptFile => ({ key, file, path, isConfirmed: true }));
      const isStored = await inKeptFiles("readwrite", (store) => kept.map((each) => store.put(each)).pop());
      if (step.length && !isStored) return; // the phone's storage is full
      for (const item of step) item.isKept = item.isConfirmed = true;
    }
  });
}

export function deleteStoredItems(items: Item[]): Promise<unknown> {
  return writeQueue = writeQueue.then(() => {
    const kept = items.filter(({ isKept }) => isKept);
    for (const item of kept) item.isKept = false;
    return kept.length && inKeptFiles("readwrite", (store) => kept.forEach(({ key }) => store.delete(key)));
  });
}
