/**
 * Batch thumbnails that appear together into one request.
 *
 * A thumbnail's name is "ID.VERSION". Thumbnails are looked up in memory, then in the browser's HTTP cache, and only
 * then fetched from the gateway. They are displayed using object URLs.
 */
import { refusalCount } from "../../../lib/api.ts";
import { fetchWithDeadline } from "../../../lib/deadlines.ts";
import { recordProgress } from "../../../lib/connection.ts";
import { findCachedBatches, recordBatch } from "./cache_index.ts";
import { readRecords } from "./records.ts";

// The gateway's limit on thumbnails per request.
const MAX_BATCH_SIZE = 32;

// Batching delay. All tiles on a screen request their thumbnails within this time.
const BATCH_DELAY_MS = 20;

// Number of thumbnails cached in memory (at most 4.5 MB). A displayed image survives the revocation of its object URL.
const MAX_IN_MEMORY = 500;

/** Object URLs by thumbnail name, least recently used first. */
const urls = new Map<string, string>();
/** Callbacks waiting for each thumbnail. */
const waiting = new Map<string, ((url: string) => void)[]>();
let queuedNames: string[] = [];

refusalCount.subscribe(() => {
  for (const url of urls.values()) URL.revokeObjectURL(url);
  urls.clear();
});

export function inMemory(name: string): string | undefined {
  const url = urls.get(name);
  if (url) {
    urls.delete(name);
    urls.set(name, url);
  }
  return url;
}

/** Return a thumbnail's URL, or "" if it's currently unavailable. */
export function load(name: string, isOnline: boolean): Promise<string> {
  return new Promise((resolve) => {
    const url = inMemory(name);
    if (url) return resolve(url);
    const callers = waiting.get(name);
    if (callers) return callers.push(resolve);
    waiting.set(name, [resolve]);
    if (!queuedNames.length) setTimeout(() => loadQueued(isOnline), BATCH_DELAY_MS);
    queuedNames.push(name);
  });
}

async function loadQueued(isOnline: boolean): Promise<void> {
  const missing = new Set(queuedNames);
  queuedNames = [];
  const kept = await findCachedBatches([...missing], { mayBeStale: !isOnline });
  await Promise.all(kept.map((address) => readFromHttpCache(address, missing)));

  const names = [...missing];
  while (names.length) download(names.splice(0, MAX_BATCH_SIZE));
}

/** Load any `missing` thumbnails from a response in the HTTP cache, without using the network. */
async function readFromHttpCache(address: string, missing: Set<string>): Promise<void> {
  try {
    const response = await fetch(address, { cache: "only-if-cached", mode: "same-origin" });
    for await (const { name, picture, isFinal } of readRecords(response)) {
      if (isFinal && missing.delete(name)) settle(name, picture);
    }
  } catch {
    // The browser has evicted the response, or it belongs to an earlier session.
  }
}

async function download(names: string[]): Promise<void> {
  const missing = new Set(names);
  try {
    // Bypass the cache: it may have a response for the same names, containing the errors that we're retrying.
    const response = await fetchWithDeadline(getBatchUrl(names), { cache: "reload" }, recordProgress);
    if (response.ok) recordBatch(getBatchUrl(names), names);
    for await (const { name, picture } of readRecords(response)) {
      if (missing.delete(name)) settle(name, picture);
    }
  } catch {
    // The connection was lost, or the gateway rejected the request.
  }
  for (const name of missing) settle(name);
}

function getBatchUrl(names: string[]): string {
  return `/thumbnails?${names.map((name) => `id=${name}`).join("&")}`;
}

/** Resolve all pending requests for a thumbnail. */
function settle(name: string, picture?: Uint8Array<ArrayBuffer>): void {
  const url = picture?.length ? cacheInMemory(name, picture) : "";
  for (const resolve of waiting.get(name) ?? []) resolve(url);
  waiting.delete(name);
}

function cacheInMemory(name: string, picture: Uint8Array<ArrayBuffer>): string {
  const url = URL.createObjectURL(new Blob([picture], { type: "image/jpeg" }));
  urls.set(name, url);
  if (urls.size > MAX_IN_MEMORY) {
    const [[oldestName, oldestUrl]] = urls;
    urls.delete(oldestName);
    URL.revokeObjectURL(oldestUrl);
  }
  return url;
}
