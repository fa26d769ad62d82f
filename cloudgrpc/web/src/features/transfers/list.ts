/** The list of uploads. Its items are plain objects, so that ten thousand of them are no burden: `touch` shows changes. */
import { signal } from "@preact/signals";
import { Speed } from "./sending/speed.ts";
import type { Upload } from "./upload.ts";

const SHOW_MS = 150;

/** Changes a few times a second while anything about the uploads does. */
export const changed = signal(0);
/** What a screen reader says: starts, ends and errors. */
export const said = signal("");
/** Bytes that leave, and the same with `FILE_COST` for each file. */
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
