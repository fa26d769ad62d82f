/** Match the files that the user chose again to their unfinished uploads. */
import { basename } from "../names.ts";
import type { UploadItem } from "../upload.ts";
import { fileFingerprint } from "./fingerprint.ts";

export interface PreviousUpload {
  path: string;
  size: number;
  time: number;
  fingerprint: string;
}

/**
 * Map each upload to its matching file, if there is one.
 *
 * Files match by fingerprint, or by name, size and time in case the user chose a folder's files individually.
 */
export function matchFiles<T extends PreviousUpload>(
  items: readonly UploadItem[],
  earlier: readonly T[],
): Map<T, UploadItem> {
  const byPrint = new Map(items.map((item) => [itemFingerprint(item), item]));
  const byName = new Map(items.map((item) => [fallbackKey(item.path, item.file.size, item.file.lastModified), item]));
  const found = new Map<T, UploadItem>();
  for (const upload of earlier) {
    const item = byPrint.get(upload.fingerprint) ?? byName.get(fallbackKey(upload.path, upload.size, upload.time));
    if (item) found.set(upload, item);
  }
  return found;
}

function itemFingerprint({ file, path }: UploadItem): string {
  return fileFingerprint({ path, size: file.size, time: file.lastModified });
}

function fallbackKey(path: string, size: number, time: number): string {
  return [size, time, basename(path).normalize("NFC")].join(" ");
}
