/** Recognise a file that was added before. */

/** What is known about a file without reading it. */
export interface FileIdentity {
  /** The path relative to the destination folder. */
  path: string;
  size: number;
  /** The modification time, in milliseconds. */
  time: number;
}

/**
 * Return a short string that stays the same whenever the same unchanged file is added again.
 *
 * The server stores it with an unfinished upload. The hash isn't cryptographic, because `crypto.subtle` isn't available
 * over plain HTTP and a collision wouldn't benefit anyone.
 */
export function fileFingerprint({ path, size, time }: FileIdentity): string {
  const text = `${path.normalize("NFC")}\n${size}\n${time}`;
  return `web-${hash(text, 1)}${hash(text, 2)}`;
}

/** Check whether an upload was started by the web app, rather than the shell or another program. */
export function isWebFingerprint(fingerprint: string): boolean {
  return fingerprint.startsWith("web-");
}

/** Compute a seeded FNV-1a hash, as two 32-bit halves. */
function hash(text: string, seed: number): string {
  let [low, high] = [0x811c9dc5 ^ seed, 0x01000193 * seed];
  for (let at = 0; at < text.length; at++) {
    low = Math.imul(low ^ text.charCodeAt(at), 0x01000193);
    high = Math.imul(high ^ (low >>> 15) ^ text.charCodeAt(at), 0x85ebca6b);
  }
  return hex(low) + hex(high);
}

function hex(value: number): string {
  return (value >>> 0).toString(16).padStart(8, "0");
}
