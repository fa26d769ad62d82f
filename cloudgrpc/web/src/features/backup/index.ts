/** The parts of phone backup that are needed on the initial page load. */
import { BACKUP_FOLDER, UNFINISHED_BACKUP } from "../../lib/offline.ts";
import { withLater } from "../../ui/lazy.tsx";
import type { UploadItem } from "../transfers/index.ts";
import { isTakeout } from "./takeout/detection.ts";

export { BackupReminder } from "./backup_reminder.tsx";

/** Resume any backup interrupted on an earlier visit, and look for new photos in the remembered folders. */
export function resumeBackup(): void {
  if (!localStorage.getItem(UNFINISHED_BACKUP) && !localStorage.getItem(BACKUP_FOLDER)) return;
  withLater<typeof import("./later.ts")>((later) => later.resumeBackup());
}

/**
 * Offer to import a Google Takeout export, or upload any other files immediately.
 *
 * Uploading a Takeout export as ordinary files would create duplicate photos.
 */
export function importOrUpload(items: UploadItem[], upload: () => void): void {
  if (isTakeout(items)) withLater<typeof import("./later.ts")>((later) => later.planImport(items, upload));
  else upload();
}
