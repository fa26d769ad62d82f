/** Decide how many files are sent at once. */
import { CHUNK_BYTES } from "./tus.ts";

const AT_ONCE = 4; // browsers open six connections to a server, and the page needs some for itself
const AHEAD_S = 3;
const FAST_BYTES_PER_S = 4 << 20;

/** Small files go in one request each. Of larger ones, the server keeps what has arrived. */
export function isSmall(size: number): boolean {
  return size <= CHUNK_BYTES;
}

/**
 * Return whether a file may start beside others. On a slow line, files go one after another, because a lost connection
 * costs all that are half sent. But a small file never waits for a large one.
 */
export function mayStart(size: number, running: readonly number[], bytesPerS: number): boolean {
  if (running.length >= AT_ONCE) return false;
  const alike = running.filter((each) => isSmall(each) === isSmall(size));
  if (!alike.length) return true;
  if (!isSmall(size)) return alike.length < 2 && bytesPerS > FAST_BYTES_PER_S;
  const underWay = alike.reduce((sum, each) => sum + each, size);
  return underWay < 100_000 || underWay < bytesPerS * AHEAD_S;
}
