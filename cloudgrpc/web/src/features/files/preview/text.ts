/** Turn the bytes of a file into text, whatever program wrote them. */

const NAMED = /(?:charset|encoding|coding)\s*[=:]\s*["']?([\w-]+)/i;
/** Where a file may name its encoding. */
const HEAD_BYTES = 1024;
/** Control characters that no text contains. Escape (27) stands in logs with colours. */
// deno-lint-ignore no-control-regex
const CONTROLS = /[\x00-\x06\x0e-\x1a\x1c-\x1f]/g;

/**
 * Return the text of a file, or undefined if it is none. `isCut`: these are only its first bytes.
 *
 * Tried in this order: a byte order mark, UTF-16 by its zeros, UTF-8, the encoding that the text names, Windows-1252.
 */
export function decode(bytes: Uint8Array, isCut = false): string | undefined {
  const marked = encodingByMark(bytes) ?? encodingByZeros(bytes);
  const text = marked ? read(bytes, marked) : readUtf8(bytes, isCut) ?? read(bytes, named(bytes)) ?? read(bytes);
  return text === undefined || isBinary(text) ? undefined : text.replace(/\r\n?/g, "\n");
}

function encodingByMark([a, b, c]: Uint8Array): string | undefined {
  if (a === 0xff && b === 0xfe) return "utf-16le";
  if (a === 0xfe && b === 0xff) return "utf-16be";
  return a === 0xef && b === 0xbb && c === 0xbf ? "utf-8" : undefined;
}

/** Western text in UTF-16 has a zero in every second byte. */
function encodingByZeros(bytes: Uint8Array): string | undefined {
  const head = bytes.subarray(0, HEAD_BYTES);
  const zeros = [0, 0];
  head.forEach((byte, at) => zeros[at % 2] += byte ? 0 : 1);
  const [even, odd] = zeros.map((count) => count / Math.max(head.length / 2, 1));
  if (odd > .7 && even < .1) return "utf-16le";
  return even > .7 && odd < .1 ? "utf-16be" : undefined;
}

function readUtf8(bytes: Uint8Array, isCut: boolean): string | undefined {
  try {
    // "stream": a letter that the end cuts in two is left out, not an error.
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: isCut });
  } catch {
    return undefined;
  }
}

function named(bytes: Uint8Array): string | undefined {
  return NAMED.exec(read(bytes.subarray(0, HEAD_BYTES)) ?? "")?.[1];
}

function read(bytes: Uint8Array, encoding = "windows-1252"): string | undefined {
  try {
    return new TextDecoder(encoding).decode(bytes);
  } catch {
    return undefined;
  }
}

function isBinary(text: string): boolean {
  return (text.match(CONTROLS)?.length ?? 0) > text.length / 1000;
}
