/** Cache data in the browser so that the web app can start offline, and clear that data again. */
import { effect } from "@preact/signals";
import { CACHED_SUFFIX, PAGE_CHECK_PATH } from "./urls.ts";
import {
  call,
  isConnectionError,
  isGone,
  isOnline,
  type Method,
  refusalCount,
  rejectWhenOffline,
  type Requests,
  type Responses,
} from "./api.ts";
import { inBackupFolders, inThumbnailBatches, inUnwantedPhotos, inUploads } from "./database.ts";
import { language, messageFiles } from "./language.ts";
import { randomId } from "./random.ts";
import { trustedWorkerUrl } from "./scripts.ts";
import { CACHE_OWNER, deleteUnsavedWork, getCacheOwner, setAsideUnsavedWork } from "./unsaved_work.ts";
import { deleteOfflineCopies, isOfflineUrl } from "./offline_cache.ts";

/** localStorage key: "no" if the user chose not to stay signed in, for example on someone else's computer. */
export const STAY_SIGNED_IN = "stay-signed-in";
/** localStorage key: the progress of an unfinished backup. */
export const UNFINISHED_BACKUP = "unfinished-backup";
/** localStorage key: set from the start of a Google Photos import until it finishes. */
export const UNFINISHED_IMPORT = "unfinished-import";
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
/** localStorage key: the version of each file that was downloaded. */
export const DOWNLOADED_VERSIONS = "downloaded-versions";
/** localStorage key: the IDs of the shared folders whose pictures may be cached, which can outlive their lists. */
const VISITED_SHARES = "visited-shares";
const CACHE_COOKIE = "cloudgrpc-cache";
const COOKIE_MAX_AGE_S = 400 * 86_400;
const RESPONSE_CACHE = "answers";
const MAX_CACHED_RESPONSES = 300;
const CLEAR_TIMEOUT_MS = 5000;
// Clearing the HTTP cache can break a download that's using it, so let a page that's starting load its scripts first.
const CLEAR_DELAY_MS = 3000;

let isCleared = false;
let checkedShares: string | undefined;

/** Fetch data for a view like `call`, but return the last response to the same request when offline. */
export async function callWithCache<M extends Method>(method: M, request: Requests[M]): Promise<Responses[M]> {
  const key = `/${method}?${encodeURIComponent(JSON.stringify(request))}`;
  const kept = await globalThis.caches?.match(key, { cacheName: RESPONSE_CACHE }).catch(() => undefined);
  const fresh = callAndCache(method, request, key, !!kept);
  if (!kept) return fresh;
  try {
    return await rejectWhenOffline(fresh);
  } catch (error) {
    if (!isConnectionError(error)) throw error;
    isOnline.value = false;
    return await kept.json();
  }
}

async function callAndCache<M extends Method>(
  method: M,
  request: Requests[M],
  key: string,
  isCached: boolean,
): Promise<Responses[M]> {
  const { folderId, path = "/" } = request as { folderId?: string; path?: string };
  const refusalsBefore = refusalCount.peek();
  try {
    const answer = await call(method, request, { isPatient: !isCached });
    // A response that was overtaken by a refusal may be about the same files.
    if (refusalCount.peek() === refusalsBefore) {
      const shareId = method === "FileService/ResolvePath" ? folderId : undefined;
      cacheResponse(key, answer, shareId).catch(() => {}); // the device may be full
    }
    return answer;
  } catch (error) {
    if (isGone(error)) {
      // Only clear the pictures too for a path in a share. In the user's own drive, they'd cost data for no gain.
      if (folderId && path !== "/") refusalCount.value++;
      if (isCached) await clearCachedLists();
    }
    throw error;
  }
}

async function cacheResponse(key: string, answer: unknown, shareId?: string): Promise<void> {
  if (!globalThis.caches || isCleared || localStorage.getItem(STAY_SIGNED_IN) === "no") return;
  if (shareId) {
    const others = listVisitedShares().filter((id) => id !== shareId);
    localStorage.setItem(VISITED_SHARES, [...others, shareId].slice(-MAX_CACHED_RESPONSES).join());
  }
  const cache = await caches.open(RESPONSE_CACHE);
  await cache.put(key, new Response(JSON.stringify(answer)));
  await Promise.all((await cache.keys()).slice(0, -MAX_CACHED_RESPONSES).map((oldest) => cache.delete(oldest)));
}

function listVisitedShares(): string[] {
  return localStorage.getItem(VISITED_SHARES)?.split(",") ?? [];
}

/** Return a URL that can show an image offline, if the browser still has it cached. */
export function cachedUrlIfOffline(address: string): string {
  return !isOnline.value && navigator.serviceWorker?.controller && !isOfflineUrl(address)
    ? address + CACHED_SUFFIX
    : address;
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

/** Record which account owns the cached data. Returns whether another account's data had to be cleared. */
export async function setCacheOwner(userId: string): Promise<boolean> {
  const previous = getCacheOwner();
  if (isCleared || previous === userId) return false;
  if (previous) await Promise.all([setAsideUnsavedWork(previous), clearAccountData()]);
  localStorage.setItem(CACHE_OWNER, userId);
  return !!previous;
}

/** Reload when another tab signs out or switches account, so a pending backup can't go to the wrong drive. */
export function watchCacheOwner(): void {
  addEventListener("storage", ({ key, oldValue }) => {
    if (key !== CACHE_OWNER || !oldValue) return;
    isCleared = true;
    location.reload();
  });
}

/** Clear the cached lists and pictures whenever the server refuses something. */
export function watchRefusals(): void {
  // We don't know which cached files were inside a folder, and the HTTP cache can only be cleared as a whole.
  effect(() => void (refusalCount.value && Promise.all([clearCachedLists(), clearCachedContent()])));
}

/**
 * Find out whether a cached share has ended, because a removed member may never open it again while online.
 * The server is only asked about those that aren't among the `current` shares, and only when that list has changed.
 */
export async function checkCachedShares(current: { fileId?: string }[]): Promise<void> {
  const currentIds = current.map(({ fileId }) => fileId);
  if (checkedShares === currentIds.join()) return;
  checkedShares = currentIds.join();
  const cachedIds = (await listCachedRequests()).filter(({ url }) => url.includes("/ResolvePath?"))
    .map(({ url }): string => JSON.parse(decodeURIComponent(new URL(url).search.slice(1))).folderId);
  for (const folderId of new Set([...cachedIds, ...listVisitedShares()])) {
    if (!folderId || currentIds.includes(folderId)) continue;
    try {
      await call("FileService/ResolvePath", { folderId });
    } catch (error) {
      if (isGone(error)) refusalCount.value++;
      else checkedShares = undefined;
      return;
    }
  }
}

/** Clear what was cached for a session that has ended. Unsaved work and the backup's progress are kept. */
export async function clearSessionCaches(): Promise<void> {
  // A visitor who has never signed in here has nothing to clear, and would only download the web app again.
  if (getCacheOwner()) refusalCount.value = refusalCount.peek() + 1;
  await Promise.all([clearCachedResponses(), deleteOfflineCopies()]);
}

/** Clear cached names and listings, and the details of the account. */
async function clearCachedResponses(): Promise<void> {
  await globalThis.caches?.delete(RESPONSE_CACHE).catch(() => {});
}

async function listCachedRequests(): Promise<readonly Request[]> {
  const exists = await globalThis.caches?.has(RESPONSE_CACHE).catch(() => false);
  return exists ? await (await caches.open(RESPONSE_CACHE)).keys() : [];
}

async function clearCachedLists(): Promise<void> {
  const lists = (await listCachedRequests()).filter(({ url }) => url.includes("/FileService/"));
  if (!lists.length) return;
  const cache = await caches.open(RESPONSE_CACHE);
  await Promise.all(lists.map((key) => cache.delete(key)));
}

/** Clear the thumbnails, previews and files in the browser's HTTP cache. */
export async function clearCachedContent({ delayMs = CLEAR_DELAY_MS } = {}): Promise<void> {
  // Only a response header can delete them, and that needs a connection and HTTPS. But they all have "Vary: Cookie", so
  // changing any cookie stops the browser from using them.
  setCookie(CACHE_COOKIE, randomId());
  localStorage.removeItem(VISITED_SHARES);
  await inThumbnailBatches("readwrite", (store) => store.clear());
  if (delayMs) await new Promise((resolve) => setTimeout(resolve, delayMs));
  await fetch("/clear-cache", { method: "POST", signal: AbortSignal.timeout(CLEAR_TIMEOUT_MS) }).catch(() => {});
}

/** Set a cookie for as long as browsers allow, or delete it if `value` is "". */
export function setCookie(name: string, value: string): void {
  const secure = location.protocol === "https:" ? "; secure" : "";
  document.cookie = `${name}=${value}; path=/; max-age=${value ? COOKIE_MAX_AGE_S : 0}; samesite=lax${secure}`;
}

/** Clear the current account's data in order to sign out. Other accounts' unsaved work is always kept. */
export async function clearOfflineData({ keepsUnsavedWork }: { keepsUnsavedWork: boolean }): Promise<void> {
  isCleared = true;
  const owner = getCacheOwner();
  await (keepsUnsavedWork && owner ? setAsideUnsavedWork(owner) : deleteUnsavedWork());
  await clearAccountData();
  localStorage.removeItem(CACHE_OWNER);
}

/** Remove the web app itself from the device. */
export async function uninstallPage(): Promise<void> {
  await navigator.serviceWorker?.getRegistration().then((installed) => installed?.unregister()).catch(() => {});
  await globalThis.caches?.keys().then((names) => Promise.all(names.map((name) => caches.delete(name))), () => {});
}

async function clearAccountData(): Promise<void> {
  for (
    const key of [
      UNFINISHED_BACKUP,
      UNFINISHED_IMPORT,
      BACKUP_FOLDER,
      LAST_BACKUP,
      CODE_STEP,
      DOWNLOADED_VERSIONS,
      SCAN_FOLDER,
    ]
  ) {
    localStorage.removeItem(key);
  }
  await Promise.all([
    clearCachedResponses(),
    deleteOfflineCopies(),
    clearCachedContent({ delayMs: 0 }),
    ...[inUploads, inBackupFolders, inUnwantedPhotos].map((inStore) => inStore("readwrite", (store) => store.clear())),
  ]);
}
