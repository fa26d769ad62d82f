/** The time of change that is sent with a file. */

const MAX_MS = 9_223_372_036_854; // the server keeps nanoseconds in 64 bits

/** Return nanoseconds since 1970, or undefined for a time that cannot be kept, such as the year 1601 of Windows. */
export function modifiedNsOf({ lastModified }: File): string | undefined {
  return Math.abs(lastModified) <= MAX_MS ? String(BigInt(Math.floor(lastModified)) * 1_000_000n) : undefined;
}
