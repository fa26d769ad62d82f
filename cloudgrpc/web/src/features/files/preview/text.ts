/** Turn the bytes of a file into text, whatever program wrote them, and back into the same form. */

/** How much of a text is shown, and the largest one that is edited. */
export const TEXT_BYTES = 256 << 10;

/** How a file writes its text. */
export interface TextForm {
  encoding: string;
  /** Whether it begins with a byte order mark. */
  hasMark: boolean;
  /** Its most frequent line ending. */
  newline: string;
  /** Whether it has others, too. */
  isMixed: boolean;
}

const NEWLINES = /\r\n?|\n/g;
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
  return decodeRaw(bytes, isCut)?.raw.replace(NEWLINES, "\n");
}

/** Return the text of a whole file with its form. `isWritable`: encoding it again gives the same letters as bytes. */
export function textFileOf(bytes: Uint8Array): { text: string; form: TextForm; isWritable: boolean } | undefined {
  const found = decodeRaw(bytes, false);
  if (!found) return;
  const { raw, encoding } = found;
  const endings = raw.match(NEWLINES) ?? [];
  const count = (ending: string) => endings.filter((one) => one === ending).length;
  const [newline] = ["\n", "\r\n", "\r"].sort((a, b) => count(b) - count(a));
  const form = { encoding, hasMark: !!encodingByMark(bytes), newline, isMixed: count(newline) < endings.length };
  const again = encodeRaw(raw, form);
  const isWritable = again?.length === bytes.length && again.every((byte, at) => byte === bytes[at]);
  return { text: raw.replace(NEWLINES, "\n"), form, isWritable };
}

/** Return the bytes of a text, or undefined if the encoding lacks one of its letters. */
export function encode(text: string, form: TextForm): Uint8Array<ArrayBuffer> | undefined {
  return encodeRaw(text.replace(NEWLINES, form.newline), form);
}

function decodeRaw(bytes: Uint8Array, isCut: boolean): { raw: string; encoding: string } | undefined {
  const marked = encodingByMark(bytes) ?? encodingByZeros(bytes);
  const utf8 = marked ? undefined : readUtf8(bytes, isCut);
  const encoding = marked ?? (utf8 === undefined ? named(bytes) ?? "windows-1252" : "utf-8");
  const raw = utf8 ?? new TextDecoder(encoding).decode(bytes);
  return isBinary(raw) ? undefined : { raw, encoding };
}

function encodeRaw(raw: string, { encoding, hasMark }: TextForm): Uint8Array<ArrayBuffer> | undefined {
  const text = hasMark ? `\ufeff${raw}` : raw;
  if (encoding === "utf-8") return new TextEncoder().encode(text);
  if (encoding.startsWith("utf-16")) {
    const units = new DataView(new ArrayBuffer(2 * text.length));
    for (let at = 0; at < text.length; at++) units.setUint16(2 * at, text.charCodeAt(at), encoding === "utf-16le");
    return new Uint8Array(units.buffer);
  }
  // Browsers write only UTF-8. Reading each byte gives the table of an encoding that has one byte for a letter.
  const decoder = new TextDecoder(encoding);
  const table = new Map(Array.from({ length: 256 }, (_, byte) => [decoder.decode(Uint8Array.of(byte)), byte]));
  table.delete("\ufffd");
  const bytes = Array.from(text, (letter) => table.get(letter) ?? -1);
  return bytes.includes(-1) ? undefined : Uint8Array.from(bytes);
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
  const label = NAMED.exec(new TextDecoder("windows-1252").decode(bytes.subarray(0, HEAD_BYTES)))?.[1];
  try {
    return label && new TextDecoder(label).encoding;
  } catch {
    return undefined;
  }
}

function isBinary(text: string): boolean {
  return (text.match(CONTROLS)?.length ?? 0) > text.length / 1000;
}
