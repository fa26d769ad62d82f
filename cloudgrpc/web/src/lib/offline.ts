/** Cache data in the browser so that the web app can start offline, and clear that data again. */
import { CACHED } from "./addresses.ts";
import { type Answers, ApiError, call, isOnline, type Method, type Requests } from "./api.ts";
import { inBackupFolders, inDrafts, inKeptFiles, inThumbnailBatches, inUnwantedPhotos, inUploads } from "./database.ts";
import { language, messageFiles } from "./language.ts";
import { workerAddress } from "./scripts.ts";

/** localStorage key: "no" if the user chose not to stay signed in, for example on someone else's computer. */
export const STAYS = "stay-signed-in";
/** localStorage key: the progress of an unfinished backup. */
export const UNFINISHED_BACKUP = "unfinished-backup";
/** localStorage key: set if the browser can reopen one of the backup's folders. */
export const BACKUP_FOLDER = "backup-folder";
/**
 * localStorage key: the time up to which all remembered folders are backed up or, if there are none, when individual
 * photos were last backed up.
 */
export const LAST_BACKUP = "last-backup";
/** localStorage key: the step that's waiting for an emailed code. */
export const CODE_STEP = "code-step";
const OWNER = "cached-account";
const ANSWERS = "answers";
const MAX_ANSWERS = 300;
const CLEARING_MS = 5000;

let isForgotten = false;

/** Fetch data for a view like `call`, but return the last response to the same request when offline. */
export async function callOrRecall<M extends Method>(method: M, request: Requests[M]): Promise<Answers[M]> {
  const key = `/${method}?${encodeURIComponent(JSON.stringify(request))}`;
  const kept = await globalThis.caches?.match(key, { cacheName: ANSWERS }).catch(() => undefined);
  try {
    const answer = await call(method, request, { isPatient: !kept });
    keep(key, answer).catch(() => {}); // the device may be full
    return answer;
  } catch (error) {
    if (!kept || !(error instanceof ApiError && error.isOffline)) throw error;
    isOnline.value = false;
    return await kept.json();
  }
}

async function keep(key: string, answer: unknown): Promise<void> {
  if (!globalThis.caches || isForgotten || localStorage.getItem(STAYS) === "no") return;
  const cache = await caches.open(ANSWERS);
  await cache.put(key, new Response(JSON.stringify(answer)));
  await Promise.all((await cache.keys()).slice(0, -MAX_ANSWERS).map((oldest) => cache.delete(oldest)));
}

/** Return a URL that can show an image offline, if the browser still has it cached. */
export function orCached(address: string): string {
  return !isOnline.value && navigator.serviceWorker?.controller ? address + CACHED : address;
}

/**
 * Register the service worker, so the web app can start offline and receive files from other apps.
 *
 * `places` lists the first path segment of each of the web app's routes.
 */
export function installPage(places: string[]): void {
  if (isForgotten) return;
  const messages = encodeURIComponent(messageFiles(language.value, ["first", "later"]).join());
  navigator.serviceWorker?.register(workerAddress(`/sw.js?places=${places}&messages=${messages}`)).catch(() => {});
}

/** Record which account owns the cached data. Returns whether another account's data had to be cleared. */
export async function keepFor(userId: string): Promise<boolean> {
  const isOther = (localStorage.getItem(OWNER) ?? userId) !== userId;
  if (isOther) await forgetAccount();
  localStorage.setItem(OWNER, userId);
  return isOther;
}

/** Reload when another tab signs out or switches account, so a pending backup can't go to the wrong drive. */
export function watchOwner(): void {
  addEventListener("storage", ({ key, oldValue }) => {
    if (key !== OWNER || !oldValue) return;
    isForgotten = true;
    location.reload();
  });
}

/** Clear cached names and listings. Backup files are kept, so the backup resumes when the same user signs in. */
export async function forgetAnswers(): Promise<void> {
  await globalThis.caches?.delete(ANSWERS).catch(() => {});
}

/** Clear all cached data, including the web app itself. */
export async function forgetAll(): Promise<void> {
  isForgotten = true;
  await navigator.serviceWorker?.getRegistration().then((installed) => installed?.unregister()).catch(() => {});
  await forgetAccount();
  await globalThis.caches?.keys().then((names) => Promise.all(names.map((name) => caches.delete(name))), () => {});
  localStorage.removeItem(OWNER);
}

async function forgetAccount(): Promise<void> {
  for (const key of [UNFINISHED_BACKUP, BACKUP_FOLDER, LAST_BACKUP, CODE_STEP]) localStorage.removeItem(key);
  await Promise.all([
    forgetAnswers(),
    ...[inUploads, inKeptFiles, inBackupFolders, inUnwantedPhotos, inDrafts, inThumbnailBatches].map((inStore) =>
      inStore("readwrite", (store) => store.clear())
    ),
    // Only a response header can clear the browser's HTTP cache, which contains the images.
    fetch("/clear-cache", { method: "POST", signal: AbortSignal.timeout(CLEARING_MS) }).catch(() => {}),
  ]);
}
