/** The parts of a file's name. */

const SHORT = 12; // letters that fit on one line of a tile

/** Return the ending with its dot, or "". "Chapter 1.2" and ".profile" have none. */
export function endingOf(name: string): string {
  return /.(\.(?!\d+$)[a-z\d]{1,7})$/i.exec(name)?.[1] ?? "";
}

/** Return where the part begins that is never cut: the ending, and of a long name the last words, too. */
export function tailAt(name: string, isFolder: boolean): number {
  const end = name.length - (isFolder ? 0 : endingOf(name).length);
  if (name.length <= SHORT) return end;
  // A camera's names differ only at the end. Only words and digits are parted, as other letters may be joined.
  const from = Math.max(name.length - SHORT - 3, 1);
  const found = /[ _-](?=[^ _-])|\d(?=\d{4}$)/.exec(name.slice(from, end));
  return found ? from + found.index + 1 : end;
}
