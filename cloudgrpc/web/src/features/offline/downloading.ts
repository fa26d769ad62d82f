/** Download the pieces of files that aren't on this device yet, resuming from the byte where a download was cut. */
import { ApiError, connectionError, isError, send } from "../../lib/api.ts";
import { getOfflineKey, OFFLINE_CACHE } from "../../lib/offline_cache.ts";
import { getUploads, isActive } from "../transfers/index.ts";
import {
  type FilePart,
  getPartialKey,
  hasExactSize,
  hasRoom,
  listPieces,
  type OfflineFile,
  type Piece,
} from "./items.ts";
import { getOriginalPart, isFileError, isUnrenderable } from "./planning.ts";
import { isAwaited, VideoNotReadyError } from "./videos.ts";

const UPLOAD_POLL_MS = 1000;
// Long enough for the service worker to download the web app and its readers on a 2G connection.
const WORKER_TIMEOUT_MS = 120_000;

interface Download {
  cache: Cache;
  /** The keys that were in the cache when the download started. */
  keys: Set<string>;
  signal: AbortSignal;
  /** Called with the planned size of each piece that arrives. */
  onProgress: (bytes: number) => void;
}

/** The files that failed last time. They go last, in case it's the file that breaks the connection. */
const failedIds = new Set<string>();

/** Raises: the same error as the browser does when a write doesn't fit. */
export async function checkRoom(bytes: number): Promise<void> {
  if (!hasRoom(bytes, await navigator.storage?.estimate?.() ?? {})) throw deviceFullError();
}

export function deviceFullError(): DOMException {
  return new DOMException("", "QuotaExceededError");
}

/** Wait until the service worker controls this page, and has stored the web app and these readers. */
export function prepareWorker(readers: string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data: isReady }) => {
      port1.close();
      if (isReady) resolve();
      else reject(connectionError());
    };
    setTimeout(() => reject(connectionError()), WORKER_TIMEOUT_MS);
    navigator.serviceWorker.ready.then(({ active }) => active?.postMessage(readers, [port2]));
  });
}

/**
 * Return the files with their real sizes, and the first error for a file that couldn't be downloaded.
 *
 * New fallback parts are added to the files, but not downloaded. Raises: an error that would stop every file.
 */
export async function downloadFiles(
  files: OfflineFile[],
  options: Omit<Download, "cache">,
): Promise<{ files: OfflineFile[]; failure: unknown }> {
  const download = { ...options, cache: await caches.open(OFFLINE_CACHE) };
  const rank = ({ entry }: OfflineFile) => Number(failedIds.has(entry.id));
  const results: OfflineFile[] = [];
  let failure: unknown;
  for (const file of [...files].sort((a, b) => rank(a) - rank(b) || a.entry.size - b.entry.size)) {
    try {
      results.push(await downloadFile(file, download));
      failedIds.delete(file.entry.id);
    } catch (error) {
      failedIds.add(file.entry.id);
      if (!isFileError(error)) throw error;
      failure ??= error;
      results.push(file);
    }
  }
  return { files: results, failure };
}

async function downloadFile({ entry, parts }: OfflineFile, download: Download): Promise<OfflineFile> {
  const stored: FilePart[] = [];
  for (const part of parts) {
    if (isAwaited(part)) throw new VideoNotReadyError("not_found", "");
    try {
      stored.push(await storePart(part, download));
    } catch (error) {
      if (!isUnrenderable(error) || hasExactSize(part)) throw error;
      const needsOriginal = !part.url.startsWith("/thumbnails/") && ![...parts, ...stored].some(hasExactSize);
      if (needsOriginal) stored.push({ ...getOriginalPart(entry), isFallback: true });
    }
  }
  return { entry, parts: stored };
}

async function storePart(part: FilePart, download: Download): Promise<FilePart> {
  const { cache, keys, onProgress } = download;
  const pieces = listPieces(part, keys);
  // Every range has to match the version of those that are already here.
  const storedRange = pieces.find(({ key, start }) => start !== undefined && keys.has(key));
  let etag = storedRange && (await cache.match(storedRange.key))?.headers.get("ETag");
  try {
    for (const piece of pieces) {
      if ((await cache.keys(piece.key)).length) continue;
      etag = await storePiece(part, piece, etag, download);
      onProgress(piece.bytes);
    }
  } catch (error) {
    if (isError(error, "condition_failed")) {
      await Promise.all(pieces.flatMap(({ key }) => [cache.delete(key), cache.delete(getPartialKey(key))]));
    }
    throw error;
  }
  if (hasExactSize(part)) return { url: part.url, bytes: part.bytes };
  const picture = await cache.match(getOfflineKey(part.url));
  return { url: part.url, bytes: (await picture?.arrayBuffer())?.byteLength ?? part.bytes };
}

/** Download and store one piece, and return its ETag. A cut download continues for as long as it makes progress. */
async function storePiece(
  part: FilePart,
  piece: Piece,
  knownEtag: string | null | undefined,
  { cache, signal }: Download,
): Promise<string | null> {
  const partialKey = getPartialKey(piece.key);
  const start = piece.start ?? 0;
  // One more request after a useless one shows whether the connection is down, so that we resume when it returns.
  for (let uselessCount = 0; uselessCount < 2;) {
    while (getUploads().some(isActive)) await new Promise((resolve) => setTimeout(resolve, UPLOAD_POLL_MS));
    const partial = await cache.match(partialKey);
    const received = await partial?.arrayBuffer() ?? new ArrayBuffer(0);
    const etag = knownEtag ?? partial?.headers.get("ETag");
    const isRange = piece.start !== undefined || !!partial;
    const headers = new Headers();
    if (isRange) headers.set("Range", `bytes=${start + received.byteLength}-${start + piece.bytes - 1}`);
    // A proxy that compresses responses makes their ETags weak, and those never match.
    if (etag?.startsWith('"')) headers.set("If-Match", etag);
    const response = await send(part.url.replace(/&offline=[^&]*/, ""), { signal, headers, cache: "no-store" });
    if (isRange && response.status !== 206) {
      await response.body?.cancel();
      throw new ApiError(`http_${response.status}`, response.statusText);
    }
    const { chunks, isCut } = await readUntilCut(response);
    signal.throwIfAborted();
    const body = new Blob([received, ...chunks]);
    if (hasExactSize(part) ? body.size >= piece.bytes : !isCut) {
      await store(cache, piece.key, body, response.headers);
      await cache.delete(partialKey);
      return response.headers.get("ETag");
    }
    if (hasExactSize(part) && body.size > received.byteLength) await store(cache, partialKey, body, response.headers);
    else uselessCount++;
  }
  throw connectionError();
}

async function readUntilCut({ body }: Response): Promise<{ chunks: BlobPart[]; isCut: boolean }> {
  const chunks: BlobPart[] = [];
  try {
    await body?.pipeTo(new WritableStream({ write: (chunk) => void chunks.push(chunk) }));
    return { chunks, isCut: false };
  } catch {
    return { chunks, isCut: true };
  }
}

/** Raises: `deviceFullError` for any failed write, because browsers report a full disk in different ways. */
async function store(cache: Cache, key: string, body: Blob, responseHeaders: Headers): Promise<void> {
  // The other headers stay, because they stop an HTML or SVG file from running scripts.
  const headers = new Headers(responseHeaders);
  for (const name of ["Vary", "Content-Encoding", "Content-Length", "Content-Range"]) headers.delete(name);
  await cache.put(key, new Response(body, { headers })).catch(() => Promise.reject(deviceFullError()));
}
