/**
 * The upload list. Items are plain objects, so that even ten thousand are cheap. Call `notifyChanged` to show changes.
 */
import { signal } from "@preact/signals";
import { Speed } from "./sending/speed.ts";
import type { Upload } from "./upload.ts";

const RENDER_THROTTLE_MS = 150;

/** A counter that goes up a few times a second while uploads are changing. */
export const changeCount = signal(0);
/** The screen reader announcement for uploads starting, finishing or failing. */
export const announcement = signal("");
/** `speed` measures bytes sent. `pace` does the same, but adds `FILE_COST` for each file. */
export const speed = new Speed();
export const pace = new Speed();

let uploads: Upload[] = [];
let timer = 0;

export function getUploads(): readonly Upload[] {
  return uploads;
}

export function addToList(more: Upload[]): void {
  uploads = [...uploads, ...more];
  notifyChanged();
}

export function removeFromList(those: Iterable<Upload>): void {
  const gone = new Set(those);
  uploads = uploads.filter((each) => !gone.has(each));
  notifyChanged();
}

export function notifyChanged(): void {
  timer ||= self.setTimeout(() => {
    timer = 0;
    changeCount.value++;
  }, RENDER_THROTTLE_MS);
}
