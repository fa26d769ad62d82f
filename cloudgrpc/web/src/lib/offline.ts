/** Cache data in the browser so that the web app can start offline, and clear that data again. */
import { CACHED_SUFFIX, PAGE_CHECK_PATH } from "./urls.ts";
import { type Answers, ApiError, call, isOnline, type Method, type Requests } from "./api.ts";
import { inBackupFolders, inDrafts, inKeptFiles, inThumbnailBatches, inUnwantedPhotos, inUploads } from "./database.ts";
import { language, messageFiles } from "./language.ts";
import { trustedWorkerUrl } from "./scripts.ts";

/** localStorage key: "no" if the user chose not to stay signed in, for example on someone else's computer. */
export const STAY_SIGNED_IN = "stay-signed-in";
/** localStorage key: the progress of an unfinished backup. */
export const UNFINISHED_BACKUP = "unfinished-backup";
/** localStorage key: set if the browser can reopen one of the backup's folders. */
export const BACKUP_FOLDER = "backup-folder";
/**
 * localStorage key: the time of the last backup. With remembered backup folders, it's the time up to which all of them
 * are backed up. Without any, it's when individual photos were last backed up.
 */
export const LAST_BACKUP = "last-backup";
/** localStorage key: the step that's waiting for an emailed code. */
export const CODE_STEP = "code-step";
/** localStorage key: the folder that was open when the user chose "Scan". */
export const SCAN_FOLDER = "scan-folder";
const CACHE_OWNER = "cached-account";
const RESPONSE_CACHE = "answers";
const MAX_CACHED_RESPONSES = 300;
const CLEAR_TIMEOUT_MS = 5000;

let isCleared = false;

/** Fetch data for a view like `call`, but return the last response to the same request when offline. */
export async function callWithCache<M extends Method>(method: M, request: Requests[M]): Promise<Answers[M]> {
  const key = `/${method}?${encodeURIComponent(JSON.stringify(request))}`;
  const kept = await globalThis.caches?.match(key, { cacheName: RESPONSE_CACHE }).catch(() => undefined);
  try {
    const answer = await call(method, request, { isPatient: !kept });
    cacheResponse(key, answer).catch(() => {}); // the device may be full
    return answer;
  } catch (error) {
    if (!kept || !(error instanceof ApiError && error.isOffline)) throw error;
    isOnline.value = false;
    return await kept.json();
  }
}

async function cacheResponse(key: string, answer: unknown): Promise<void> {
  if (!globalThis.caches || isCleared || localStorage.getItem(STAY_SIGNED_IN) === "no") return;
  const cache = await caches.open(RESPONSE_CACHE);
  await cache.put(key, new Response(JSON.stringify(answer)));
  await Promise.all((await cache.keys()).slice(0, -MAX_CACHED_RESPONSES).map((oldest) => cache.delete(oldest)));
}

/** Return a URL that can show an image offline, if the browser still has it cached. */
export function cachedUrlIfOffline(address: string): string {
  return !isOnline.value && navigator.serviceWorker?.controller ? address + CACHED_SUFFIX : address;
}

/**
 * Register the service worker, so the web app can start offline and receive files from other apps.
 *
 * `places` lists the first path segment of each of the web app's routes.
 */
export function installPage(places: string[]): void {
  if (isCleared) return;
  const messages = encodeURIComponent(messageFiles(language.value, ["first", "later"]).join());
  navigator.serviceWorker?.register(trustedWorkerUrl(`/sw.js?places=${places}&messages=${messages}`)).catch(() => {});
}

/** Reload if this page came from the service worker's cache, and a release, sign-out or setting has made it stale. */
export async function reloadIfOutdated(): Promise<void> {
  const digest = document.querySelector<HTMLMetaElement>("meta[name=cached-page]")?.content;
  const answer = digest ? await fetch(`${PAGE_CHECK_PATH}?${digest}`).catch(() => undefined) : undefined;
  if (answer?.status === 205) location.reload();
}

/** Return the account that was last signed in here. It's known even if the web app started offline without a cache. */
export function getCacheOwner(): string | undefined {
  return localStorage.getItem(CACHE_OWNER) ?? undefined;
}

/** Record which account owns the cached data. Returns whether another account's data had to be cleared. */
export async function setCacheOwner(userId: string): Promise<boolean> {
  const isOther = (getCacheOwner() ?? userId) !== userId;
  if (isOther) await clearAccountData();
  localStorage.setItem(CACHE_OWNER, userId);
  return isOther;
}

/** Reload when another tab signs out or switches account, so a pending backup can't go to the wrong drive. */
export function watchCacheOwner(): void {
  addEventListener("storage", ({ key, oldValue }) => {
    if (key !== CACHE_OWNER || !oldValue) return;
    isCleared = true;
    location.reload();
  });
}

/** Clear cached names and listings. Backup files are kept, so the backup resumes when the same user signs in. */
export async function clearCachedResponses(): Promise<void> {
  await globalThis.caches?.delete(RESPONSE_CACHE).catch(() => {});
}

/** Clear all cached data, including the web app itself. */
export async function clearOfflineData(): Promise<void> {
  isCleared = true;
  await navigator.serviceWorker?.getRegistration().then((installed) => installed?.unregister()).catch(() => {});
  await clearAccountData();
  await globalThis.caches?.keys().then((names) => Promise.all(names.map((name) => caches.delete(name))), () => {});
  localStorage.removeItem(CACHE_OWNER);
}

async function clearAccountData(): Promise<void> {
  for (const key of [UNFINISHED_BACKUP, BACKUP_FOLDER, LAST_BACKUP, CODE_STEP, SCAN_FOLDER]) {
    localStorage.removeItem(key);
  }
  await Promise.all([
    clearCachedResponses(),
    ...[inUploads, inKeptFiles, inBackupFolders, inUnwantedPhotos, inDrafts, inThumbnailBatches].map((inStore) =>
      inStore("readwrite", (store) => store.clear())
    ),
    // Only a response header can clear the browser's HTTP cache, which contains the images.
    fetch("/clear-cache", { method: "POST", signal: AbortSignal.timeout(CLEAR_TIMEOUT_MS) }).catch(() => {}),
  ]);
}
