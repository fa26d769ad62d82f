/** Watch the connection and free storage during uploads, keep the screen awake, and warn before the page is closed. */
import { effect } from "@preact/signals";
import { isOnline } from "../../lib/api.ts";
import { askBeforeLeaving } from "../../lib/unload_warning.ts";
import { account, refreshStorage, storage } from "../../lib/session.ts";
import { probe } from "../../lib/connection.ts";
import { changeCount, getUploads } from "./list.ts";
import { processQueue } from "./queue.ts";
import { syncKeptUploads } from "./resuming/kept_uploads.ts";
import { findInterrupted } from "./resuming/unfinished_uploads.ts";
import { registerTab } from "./resuming/saved_uploads.ts";
import { isActive } from "./upload.ts";

const POLL_MS = 5000;
const POLLS_PER_STORAGE_CHECK = 4; // check for free storage on every fourth poll

/** Start the watchers, and return a function that stops them. */
export function watchUploads(): () => void {
  let looks = 0;
  registerTab();
  const timer = setInterval(() => {
    // The app's own probe only runs while the page is visible.
    if (!isOnline.value && document.hidden && isBusy()) probe();
    if (++looks % POLLS_PER_STORAGE_CHECK === 0 && getUploads().some(({ state }) => state === "full")) {
      refreshStorage().catch(() => {});
    }
  }, POLL_MS);
  const stops = [
    effect(() => {
      if (isOnline.value) processQueue();
    }),
    effect(() => {
      if (storage.value) resumeUploadsThatFit(storage.value.quotaBytes - storage.value.keptBytes);
    }),
    effect(() => {
      if (account.value) findInterrupted().catch(() => {});
    }),
    effect(() => {
      if (changeCount.value) keepAwake(isBusy());
    }),
    changeCount.subscribe(syncKeptUploads),
    askBeforeLeaving(isBusy),
  ];
  return () => {
    clearInterval(timer);
    for (const stop of stops) stop();
  };
}

function isBusy(): boolean {
  return getUploads().some(isActive);
}

/** Resume the uploads that now fit in the free storage. */
function resumeUploadsThatFit(freeBytes: number): void {
  let left = freeBytes;
  for (const upload of getUploads()) {
    if (upload.state !== "full" || upload.file.size > left) continue;
    left -= upload.file.size;
    upload.state = "waiting";
  }
  processQueue();
}

let wakeLock: Promise<WakeLockSentinel | undefined> | undefined;

/** Hold a screen wake lock while needed, because a phone stops uploading when it sleeps. */
function keepAwake(isNeeded: boolean): void {
  if (isNeeded && !wakeLock && !document.hidden) {
    wakeLock = navigator.wakeLock?.request("screen").catch(() => undefined);
    wakeLock?.then((lock) => lock?.addEventListener("release", () => wakeLock = undefined));
  } else if (!isNeeded) wakeLock?.then((lock) => lock?.release());
}
