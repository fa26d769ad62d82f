/** Generate unused file names in the same way as the server. */

const MAX_NAME_BYTES = 255;
const MAX_EXTENSION_LENGTH = 16; // a longer suffix after the last dot isn't an extension

/** Add a number before the file extension, as in "Notes (2).md". */
export function numberedName(name: string, number: number): string {
  const dot = name.lastIndexOf(".");
  const hasEnding = dot > 0 && name.length - dot - 1 <= MAX_EXTENSION_LENGTH;
  const tail = ` (${number})${hasEnding ? name.slice(dot) : ""}`;
  const letters = [...(hasEnding ? name.slice(0, dot) : name)];
  while (byteLength(letters.join("") + tail) > MAX_NAME_BYTES) letters.pop();
  return letters.join("") + tail;
}

/** Return the prefix shared by all numbered versions of a name, for looking up which numbers are taken. */
export function numberedPrefix(name: string): string {
  return numberedName(name, 2).replace(/2\)[^)]*$/, "");
}

/** Return the name unchanged if it's free, or with the lowest unused number. */
export function freeName(name: string, taken: Iterable<string>): string {
  const known = new Set([...taken].map(normalizeName));
  let free = name;
  for (let number = 2; known.has(normalizeName(free)); number++) free = numberedName(name, number);
  return free;
}

/** Normalise a name for comparison. Systems encode letters such as "é" in two ways, but it's the same name. */
export function normalizeName(name: string): string {
  return name.normalize("NFC");
}

function byteLength(text: string): number {
  return new TextEncoder().encode(text.normalize("NFC")).length;
}
