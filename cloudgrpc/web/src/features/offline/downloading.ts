/** Download the parts of a snapshot that aren't on this device yet. */
import { ApiError, connectionError, isError, send } from "../../lib/api.ts";
import { getOfflineKey, OFFLINE_CACHE } from "../../lib/offline_cache.ts";
import { getUploads, isActive } from "../transfers/index.ts";
import { type FilePart, hasRoom, type OfflineFile, type Snapshot } from "./items.ts";
import { getOriginalPart, isUnrenderable } from "./planning.ts";

const UPLOAD_POLL_MS = 1000;
// Long enough for the service worker to download the web app and its readers on a 2G connection.
const WORKER_TIMEOUT_MS = 120_000;

/** Raises: the same error as the browser does when a write doesn't fit. */
export async function checkRoom(bytes: number): Promise<void> {
  if (!hasRoom(bytes, await navigator.storage?.estimate?.() ?? {})) throw new DOMException("", "QuotaExceededError");
}

/** Wait until the service worker controls this page, and has stored the web app and these readers. */
export function prepareWorker(readers: string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data: isReady }) => isReady ? resolve() : reject(connectionError());
    setTimeout(() => reject(connectionError()), WORKER_TIMEOUT_MS);
    navigator.serviceWorker.ready.then(({ active }) => active?.postMessage(readers, [port2]));
  });
}

/**
 * Return the snapshot with its real sizes, and the first error for a file that the server couldn't read.
 *
 * New fallback parts are added to the snapshot, but not downloaded. `onPart` is called after each part.
 */
export async function downloadSnapshot(
  snapshot: Snapshot,
  signal: AbortSignal,
  onPart: (part: FilePart) => void,
): Promise<{ snapshot: Snapshot; failure: ApiError | undefined }> {
  let failure: ApiError | undefined;
  const cache = await caches.open(OFFLINE_CACHE);
  const files: OfflineFile[] = [];
  for (const { entry, parts } of snapshot.files) {
    const stored: FilePart[] = [];
    for (const part of parts) {
      try {
        stored.push(await storePart(cache, part, signal));
      } catch (error) {
        if (!isFileError(error)) throw error;
        if (!isUnrenderable(error) || part.url.startsWith("/files/")) {
          failure ??= error;
          stored.push(...parts.slice(parts.indexOf(part)));
          break;
        }
        if (!part.url.startsWith("/thumbnails/")) stored.push({ ...getOriginalPart(entry), isFallback: true });
      }
      onPart(part);
    }
    files.push({ entry, parts: stored });
  }
  return { snapshot: { ...snapshot, files }, failure };
}

/** Check whether the other files are still worth trying after this error. */
function isFileError(error: unknown): error is ApiError {
  return error instanceof ApiError && !error.isOffline && !isError(error, "session_ended") &&
    !isError(error, "overloaded");
}

async function storePart(cache: Cache, { url }: FilePart, signal: AbortSignal): Promise<FilePart> {
  const key = getOfflineKey(url);
  if (!(await cache.keys(key)).length) {
    while (getUploads().some(isActive)) await new Promise((resolve) => setTimeout(resolve, UPLOAD_POLL_MS));
    const response = await send(url.replace(/&offline=[^&]*/, ""), { signal, cache: "no-store" });
    // The other headers stay, because they stop an HTML or SVG file from running scripts.
    const headers = new Headers(response.headers);
    for (const name of ["Vary", "Content-Encoding", "Content-Length"]) headers.delete(name);
    await cache.put(key, new Response(response.body, { headers }));
  }
  return { url, bytes: await countBytes((await cache.match(key))!) };
}

/** This avoids `blob()`, because Chrome doesn't free a deleted copy's space until its blobs are garbage collected. */
async function countBytes({ body }: Response): Promise<number> {
  let bytes = 0;
  await body?.pipeTo(new WritableStream({ write: (piece) => void (bytes += piece.length) }));
  return bytes;
}
