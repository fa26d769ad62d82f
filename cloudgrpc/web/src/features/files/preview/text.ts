/** Decode text files in various encodings, and encode them again in their original format. */

/** Maximum amount of text to display, and the size limit for editing. */
export const MAX_TEXT_BYTES = 256 << 10;

/** A text file's encoding and line endings. */
export interface TextFormat {
  encoding: string;
  /** Whether the file starts with a byte order mark. */
  hasMark: boolean;
  /** The most common line ending in the file. */
  newline: string;
  /** Whether the file mixes different line endings. */
  isMixed: boolean;
}

const NEWLINES = /\r\n?|\n/g;
const ENCODING_DECLARATION = /(?:charset|encoding|coding)\s*[=:]\s*["']?([\w-]+)/i;
/** Number of leading bytes to inspect when detecting the encoding. */
const HEAD_BYTES = 1024;
/** Control characters that don't occur in text. Escape (27) is excluded because coloured logs contain it. */
// deno-lint-ignore no-control-regex
const CONTROL_CHARACTERS = /[\x00-\x06\x0e-\x1a\x1c-\x1f]/g;

/**
 * Decode a file, or return undefined if it isn't text. Set `isCut` if `bytes` is only the start of the file.
 *
 * The encoding is detected in this order: byte order mark, UTF-16 (from its zero bytes), UTF-8, the encoding declared
 * in the text, Windows-1252.
 */
export function decode(bytes: Uint8Array, isCut = false): string | undefined {
  return decodeRaw(bytes, isCut)?.raw.replace(NEWLINES, "\n");
}

/**
 * Decode a whole file and detect its format. `isWritable` means that re-encoding gives the original bytes, apart from
 * any mixed line endings.
 */
export function decodeTextFile(bytes: Uint8Array): { text: string; form: TextFormat; isWritable: boolean } | undefined {
  const found = decodeRaw(bytes, false);
  if (!found) return;
  const { raw, encoding } = found;
  const endings = raw.match(NEWLINES) ?? [];
  const count = (ending: string) => endings.filter((one) => one === ending).length;
  const [newline] = ["\n", "\r\n", "\r"].sort((a, b) => count(b) - count(a));
  const form = { encoding, hasMark: !!detectEncodingFromBom(bytes), newline, isMixed: count(newline) < endings.length };
  const again = encodeRaw(raw, form);
  const isWritable = again?.length === bytes.length && again.every((byte, at) => byte === bytes[at]);
  return { text: raw.replace(NEWLINES, "\n"), form, isWritable };
}

/** Encode text, or return undefined if the encoding can't represent one of its characters. */
export function encode(text: string, form: TextFormat): Uint8Array<ArrayBuffer> | undefined {
  return encodeRaw(text.replace(NEWLINES, form.newline), form);
}

function decodeRaw(bytes: Uint8Array, isCut: boolean): { raw: string; encoding: string } | undefined {
  const marked = detectEncodingFromBom(bytes) ?? detectUtf16(bytes);
  const utf8 = marked ? undefined : readUtf8(bytes, isCut);
  const encoding = marked ?? (utf8 === undefined ? findDeclaredEncoding(bytes) ?? "windows-1252" : "utf-8");
  const raw = utf8 ?? new TextDecoder(encoding).decode(bytes);
  return isBinary(raw) ? undefined : { raw, encoding };
}

function encodeRaw(raw: string, { encoding, hasMark }: TextFormat): Uint8Array<ArrayBuffer> | undefined {
  const text = hasMark ? `\ufeff${raw}` : raw;
  if (encoding === "utf-8") return new TextEncoder().encode(text);
  if (encoding.startsWith("utf-16")) {
    const units = new DataView(new ArrayBuffer(2 * text.length));
    for (let at = 0; at < text.length; at++) units.setUint16(2 * at, text.charCodeAt(at), encoding === "utf-16le");
    return new Uint8Array(units.buffer);
  }
  // Browsers can only encode UTF-8. For a single-byte encoding, build a lookup table by decoding every byte value.
  const decoder = new TextDecoder(encoding);
  const table = new Map(Array.from({ length: 256 }, (_, byte) => [decoder.decode(Uint8Array.of(byte)), byte]));
  table.delete("\ufffd");
  const bytes = Array.from(text, (letter) => table.get(letter) ?? -1);
  return bytes.includes(-1) ? undefined : Uint8Array.from(bytes);
}

function detectEncodingFromBom([a, b, c]: Uint8Array): string | undefined {
  if (a === 0xff && b === 0xfe) return "utf-16le";
  if (a === 0xfe && b === 0xff) return "utf-16be";
  return a === 0xef && b === 0xbb && c === 0xbf ? "utf-8" : undefined;
}

/** Detect UTF-16 without a byte order mark: in Western text, every second byte is zero. */
function detectUtf16(bytes: Uint8Array): string | undefined {
  const head = bytes.subarray(0, HEAD_BYTES);
  const zeros = [0, 0];
  head.forEach((byte, at) => zeros[at % 2] += byte ? 0 : 1);
  const [even, odd] = zeros.map((count) => count / Math.max(head.length / 2, 1));
  if (odd > .7 && even < .1) return "utf-16le";
  return even > .7 && odd < .1 ? "utf-16be" : undefined;
}

function readUtf8(bytes: Uint8Array, isCut: boolean): string | undefined {
  try {
    // With "stream", an incomplete character at the end is dropped instead of causing an error.
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: isCut });
  } catch {
    return undefined;
  }
}

function findDeclaredEncoding(bytes: Uint8Array): string | undefined {
  const label = ENCODING_DECLARATION.exec(new TextDecoder("windows-1252").decode(bytes.subarray(0, HEAD_BYTES)))?.[1];
  try {
    return label && new TextDecoder(label).encoding;
  } catch {
    return undefined;
  }
}

function isBinary(text: string): boolean {
  return (text.match(CONTROL_CHARACTERS)?.length ?? 0) > text.length / 1000;
}
