/** What's unfinished about this device's backups and imports. */
import { signal } from "@preact/signals";
import { UNFINISHED_IMPORT } from "../../lib/offline.ts";

/** The number of photos that are new in the remembered folders, or weren't uploaded before the page was closed. */
export const notBackedUpCount = signal(0);

/** Whether an import has stopped before all its photos and albums were in the drive. */
export const wasImportInterrupted = signal(!!globalThis.localStorage?.getItem(UNFINISHED_IMPORT));

export function forgetImport(): void {
  localStorage.removeItem(UNFINISHED_IMPORT);
  wasImportInterrupted.value = false;
}
