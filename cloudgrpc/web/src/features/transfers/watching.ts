/** Watch the connection and free storage during uploads, keep the screen awake, and warn before the page is closed. */
import { effect } from "@preact/signals";
import { isOnline, send } from "../../lib/api.ts";
import { askBeforeLeaving } from "../../lib/leaving.ts";
import { account, refreshStorage, storage } from "../../lib/session.ts";
import { changed, listed } from "./list.ts";
import { next } from "./queue.ts";
import { findCutOff } from "./resuming/cut_off.ts";
import { showTab } from "./resuming/memory.ts";
import { isActive } from "./upload.ts";

const LOOK_MS = 5000;
const STORAGE_LOOKS = 4; // check for free storage on every fourth poll

/** Start the watchers, and return a function that stops them. */
export function watchUploads(): () => void {
  let looks = 0;
  showTab();
  const timer = setInterval(() => {
    if (!isOnline.value && document.hidden && isBusy()) look();
    if (++looks % STORAGE_LOOKS === 0 && listed().some(({ state }) => state === "full")) {
      refreshStorage().catch(() => {});
    }
  }, LOOK_MS);
  const stops = [
    effect(() => {
      if (isOnline.value) next();
    }),
    effect(() => {
      if (storage.value) useStorage(storage.value.quotaBytes - storage.value.keptBytes);
    }),
    effect(() => {
      if (account.value) findCutOff().catch(() => {});
    }),
    effect(() => {
      if (changed.value) keepAwake(isBusy());
    }),
    askBeforeLeaving(isBusy),
  ];
  return () => {
    clearInterval(timer);
    for (const stop of stops) stop();
  };
}

function isBusy(): boolean {
  return listed().some(isActive);
}

/** Probe the connection from a hidden tab. The app's own probe only runs while the page is visible. */
function look(): void {
  send("/static/mark.svg", { method: "HEAD" }).catch(() => {});
}

/** Resume the uploads that now fit in the free storage. */
function useStorage(freeBytes: number): void {
  let left = freeBytes;
  for (const upload of listed()) {
    if (upload.state !== "full" || upload.file.size > left) continue;
    left -= upload.file.size;
    upload.state = "waiting";
  }
  next();
}

let awake: Promise<WakeLockSentinel | undefined> | undefined;

/** Hold a screen wake lock while needed, because a phone stops uploading when it sleeps. */
function keepAwake(isNeeded: boolean): void {
  if (isNeeded && !awake && !document.hidden) {
    awake = navigator.wakeLock?.request("screen").catch(() => undefined);
    awake?.then((lock) => lock?.addEventListener("release", () => awake = undefined));
  } else if (!isNeeded) awake?.then((lock) => lock?.release());
}
