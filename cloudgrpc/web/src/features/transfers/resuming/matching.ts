/** Match the files that the user chose again to their unfinished uploads. */
import { nameOf } from "../names.ts";
import type { UploadItem } from "../upload.ts";
import { fingerprintOf } from "./fingerprint.ts";

export interface Earlier {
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
export function match<T extends Earlier>(items: readonly UploadItem[], earlier: readonly T[]): Map<T, UploadItem> {
  const byPrint = new Map(items.map((item) => [printOf(item), item]));
  const byName = new Map(items.map((item) => [likeness(item.path, item.file.size, item.file.lastModified), item]));
  const found = new Map<T, UploadItem>();
  for (const upload of earlier) {
    const item = byPrint.get(upload.fingerprint) ?? byName.get(likeness(upload.path, upload.size, upload.time));
    if (item) found.set(upload, item);
  }
  return found;
}

function printOf({ file, path }: UploadItem): string {
  return fingerprintOf({ path, size: file.size, time: file.lastModified });
}

function likeness(path: string, size: number, time: number): string {
  return [size, time, nameOf(path).normalize("NFC")].join(" ");
}
