/**
 * Read an offline copy, in whole or in part.
 *
 * A large file is stored as fixed-size ranges, so that its download can resume and it's never all in memory. Small
 * files are stored whole, and a large one may be too.
 */
import { readOffline } from "./offline_cache.ts";

export const RANGE_BYTES = 2 << 20;
/** Players ask for the whole rest of a video, and ask again if they get less. */
const MAX_RESPONSE_BYTES = 8 * RANGE_BYTES;

export function getRangeUrl(url: string, index: number): string {
  return `${url}&range=${index}`;
}

/** Answer a request for an offline URL, or return undefined if this device doesn't have the bytes. */
export async function readOfflineContent(
  url: string,
  rangeHeader: string | null = null,
): Promise<Response | undefined> {
  const whole = await readOffline(url);
  if (whole && !rangeHeader) return whole;
  const body = await whole?.blob();
  const size = body?.size ?? Number(/^\/(?:files|videos)\/.*&offline=(\d+)-/.exec(url)?.[1] ?? 0);
  if (!size) return whole && new Response(body, whole);
  const range = parseRange(rangeHeader, size);
  const [start, end] = range ?? [0, size];
  if (start >= end) return new Response(null, { status: 416, headers: { "Content-Range": `bytes */${size}` } });
  const content = whole && body
    ? { blob: body.slice(start, end), headers: whole.headers }
    : await readRanges(url, start, range ? Math.min(end, start + MAX_RESPONSE_BYTES) : end);
  if (!content) return;
  const headers = new Headers(content.headers);
  headers.set("Content-Length", String(content.blob.size));
  if (range) headers.set("Content-Range", `bytes ${start}-${start + content.blob.size - 1}/${size}`);
  return new Response(content.blob, { status: range ? 206 : 200, headers });
}

/** Return the start and the exclusive end that a Range header asks for. */
function parseRange(header: string | null, size: number): [number, number] | undefined {
  const [, first, last] = /^bytes=(\d*)-(\d*)$/.exec(header ?? "") ?? [];
  if (first) return [Number(first), last ? Math.min(Number(last) + 1, size) : size];
  return last ? [Math.max(0, size - Number(last)), size] : undefined;
}

async function readRanges(url: string, start: number, end: number) {
  const blobs: Blob[] = [];
  let headers = new Headers();
  for (let index = Math.floor(start / RANGE_BYTES); index * RANGE_BYTES < end; index++) {
    const stored = await readOffline(getRangeUrl(url, index));
    if (!stored) return;
    const offset = index * RANGE_BYTES;
    blobs.push((await stored.blob()).slice(Math.max(0, start - offset), end - offset));
    headers = stored.headers;
  }
  return { blob: new Blob(blobs), headers };
}
