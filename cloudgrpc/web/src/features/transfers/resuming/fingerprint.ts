/** Recognize a file that was given before. */

/** What is known about a file without reading it. */
export interface About {
  /** Its place below the folder that it goes to. */
  path: string;
  size: number;
  /** When it was changed, in milliseconds. */
  time: number;
}

/**
 * Return a short text that is the same whenever the same unchanged file is given again. The server keeps it with an
 * unfinished upload. `crypto.subtle` is missing on plain HTTP, and nobody gains anything by a collision.
 */
export function fingerprintOf({ path, size, time }: About): string {
  const text = `${path.normalize("NFC")}\n${size}\n${time}`;
  return `web-${hash(text, 1)}${hash(text, 2)}`;
}

/** Whether an upload was begun by this page, not by the shell or another program. */
export function isOurs(fingerprint: string): boolean {
  return fingerprint.startsWith("web-");
}

/** FNV-1a with a seed, twice 32 bits. */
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
