/**
 * The cache behind "Available offline", which the web app and its service worker share.
 *
 * The index is in the same cache as the content, so that one deletion removes both, even during a download.
 */

export const OFFLINE_CACHE = "offline";
export const OFFLINE_INDEX = "/index";

/** Check whether a URL asks for the offline copy. The service worker leaves all other content URLs alone. */
export function isOfflineUrl(url: string): boolean {
  return url.includes("&offline=");
}

/** Return the cache key for a path and query. It has no file name, so that a rename doesn't cost a download. */
export function getOfflineKey(url: string): string {
  return url.replace(/^(\/files\/\w+)\/[^?]*/, "$1");
}

export async function readOffline(url: string): Promise<Response | undefined> {
  return await globalThis.caches?.match(getOfflineKey(url), { cacheName: OFFLINE_CACHE }).catch(() => undefined);
}

export async function readOfflineIndex<Item>(): Promise<Item[]> {
  return await (await readOffline(OFFLINE_INDEX))?.json().catch(() => undefined) ?? [];
}

/** Make every tab, including this one, read the index again. */
export function announceOfflineChange(reason: "changed" | "evicted" = "changed"): void {
  if (!globalThis.BroadcastChannel) return;
  const channel = new BroadcastChannel(OFFLINE_CACHE);
  channel.postMessage(reason);
  channel.close();
}

export async function deleteOfflineCopies(): Promise<void> {
  if (await globalThis.caches?.delete(OFFLINE_CACHE).catch(() => false)) announceOfflineChange();
}

/** Delete the older half of the content, and return whether there was any. The index stays, to show what's missing. */
export async function evictOfflineContent(): Promise<boolean> {
  if (!await readOffline(OFFLINE_INDEX)) return false;
  const cache = await caches.open(OFFLINE_CACHE);
  const keys = (await cache.keys()).filter(({ url }) => isOfflineUrl(url));
  await Promise.all(keys.slice(0, Math.ceil(keys.length / 2)).map((key) => cache.delete(key)));
  if (keys.length) announceOfflineChange("evicted");
  return keys.length > 0;
}

export function isDeviceFull(error: unknown): boolean {
  return error instanceof DOMException && error.name === "QuotaExceededError";
}
