/** Decide how many files are uploaded concurrently. */
import { CHUNK_BYTES } from "./piece_size.ts";

const MAX_CONCURRENT_REQUESTS = 4; // browsers allow six connections per server, and the app needs some too
const MAX_IN_FLIGHT_S = 3;
const FAST_BYTES_PER_S = 4 << 20;

/** Check whether a file is small enough to send in a single request on a good connection. */
export function isSmall(size: number): boolean {
  return size <= CHUNK_BYTES;
}

/**
 * Return whether a file may start while others are uploading.
 *
 * On a slow connection, files are sent one at a time, because a dropped connection loses every half-sent file. However,
 * a small file never waits for a large one.
 */
export function canStart(size: number, running: readonly number[], bytesPerS: number): boolean {
  if (running.length >= MAX_CONCURRENT_REQUESTS) return false;
  const alike = running.filter((each) => isSmall(each) === isSmall(size));
  if (!alike.length) return true;
  if (!isSmall(size)) return alike.length < 2 && bytesPerS > FAST_BYTES_PER_S;
  const underWay = alike.reduce((sum, each) => sum + each, size);
  return underWay < 100_000 || underWay < bytesPerS * MAX_IN_FLIGHT_S;
}
