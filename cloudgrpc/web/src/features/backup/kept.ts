/**
 * Keep the next files of a backup in the browser, so that it goes on after a restart. A page cannot open the phone's
 * files again by itself, and copies of all of them would fill the phone.
 */
import { inKeptFiles, type KeptFile } from "../../lib/database.ts";

const MAX_BYTES = 300 << 20;

export interface Item extends KeptFile {
  /** Whether the browser has a copy. */
  isKept?: boolean;
}

export async function keptItems(): Promise<Item[]> {
  const all = await inKeptFiles<KeptFile[]>("readonly", (store) => store.getAll()) ?? [];
  return all.map((kept) => ({ ...kept, isKept: true }));
}

let writing: Promise<unknown> = Promise.resolve();

/** Keep as many of the first items as fit, and note that the person wants them sent. `items` may change meanwhile. */
export function keepFirst(items: ReadonlySet<Item>): Promise<unknown> {
  return writing = writing.then(async () => {
    const { quota = Infinity } = await navigator.storage?.estimate().catch(() => undefined) ?? {};
    let freeBytes = Math.min(MAX_BYTES, quota / 2);
    for (const { file, isKept } of items) if (isKept) freeBytes -= file.size;
    for (const item of items) {
      const { key, file, path, isKept, isConfirmed } = item;
      if (isKept ? isConfirmed : file.size > freeBytes) continue;
      const kept: KeptFile = { key, file, path, isConfirmed: true };
      if (!await inKeptFiles("readwrite", (store) => store.put(kept))) return; // the phone is full
      if (!isKept) freeBytes -= file.size;
      item.isKept = item.isConfirmed = true;
    }
  });
}

export function release(items: Item[]): Promise<unknown> {
  return writing = writing.then(() => {
    const kept = items.filter(({ isKept }) => isKept);
    for (const item of kept) item.isKept = false;
    return kept.length && inKeptFiles("readwrite", (store) => kept.forEach(({ key }) => store.delete(key)));
  });
}
