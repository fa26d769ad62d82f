/** Names that are not taken, as the server makes them. */

const NAME_BYTES = 255;
const ENDING_LETTERS = 16; // a longer part after the last dot is not an ending

/** Return the name with a number before its ending, as in "Notes (2).md". */
export function numbered(name: string, number: number): string {
  const dot = name.lastIndexOf(".");
  const hasEnding = dot > 0 && name.length - dot - 1 <= ENDING_LETTERS;
  const tail = ` (${number})${hasEnding ? name.slice(dot) : ""}`;
  const letters = [...(hasEnding ? name.slice(0, dot) : name)];
  while (bytes(letters.join("") + tail) > NAME_BYTES) letters.pop();
  return letters.join("") + tail;
}

/** Return what the name begins with whatever its number, to look up the numbers that are taken. */
export function beforeNumber(name: string): string {
  return numbered(name, 2).replace(/2\)[^)]*$/, "");
}

/** Return the name itself, or with the lowest number that is free. */
export function freeName(name: string, taken: Iterable<string>): string {
  const known = new Set([...taken].map(compared));
  let free = name;
  for (let number = 2; known.has(compared(free)); number++) free = numbered(name, number);
  return free;
}

/** Systems write letters such as "é" in two ways. Both mean the same name. */
export function compared(name: string): string {
  return name.normalize("NFC");
}

function bytes(text: string): number {
  return new TextEncoder().encode(text.normalize("NFC")).length;
}
