/** The upload list. Items are plain objects, so that even ten thousand are cheap. Call `touch` to show changes. */
import { signal } from "@preact/signals";
import { Speed } from "./sending/speed.ts";
import type { Upload } from "./upload.ts";

const SHOW_MS = 150;

/** A counter that goes up a few times a second while uploads are changing. */
export const changed = signal(0);
/** The screen reader announcement for uploads starting, finishing or failing. */
export const said = signal("");
/** `speed` measures bytes sent. `pace` does the same, but adds `FILE_COST` for each file. */
export const speed = new Speed();
export const pace = new Speed();

let uploads: Upload[] = [];
let timer = 0;

export function listed(): readonly Upload[] {
  return uploads;
}

export function list(more: Upload[]): void {
  uploads = [...uploads, ...more];
  touch();
}

export function unlist(those: Iterable<Upload>): void {
  const gone = new Set(those);
  uploads = uploads.filter((each) => !gone.has(each));
  touch();
}

export function touch(): void {
  timer ||= setTimeout(() => {
    timer = 0;
    changed.value++;
  }, SHOW_MS);
}
