/** The modification time that's sent with a file. */

const MAX_MS = 9_223_372_036_854; // the server stores nanoseconds in 64 bits

/** Return nanoseconds since 1970, or undefined if the time is out of range, such as Windows' year 1601. */
export function getModifiedNs({ lastModified }: File): string | undefined {
  return Math.abs(lastModified) <= MAX_MS ? String(BigInt(Math.floor(lastModified)) * 1_000_000n) : undefined;
}
