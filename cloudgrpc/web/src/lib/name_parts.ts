/** Split a file name into parts. */

const SHORT_NAME_LENGTH = 12; // characters that fit on one line of a tile

/** Return the file extension, including the dot, or "". "Chapter 1.2" and ".profile" have no extension. */
export function fileExtension(name: string): string {
  return /.(\.(?!\d+$)[a-z\d]{1,7})$/i.exec(name)?.[1] ?? "";
}

/** Return where the part that's never truncated starts: the extension, plus the last words of a long name. */
export function tailStart(name: string, isFolder: boolean): number {
  const end = name.length - (isFolder ? 0 : fileExtension(name).length);
  if (name.length <= SHORT_NAME_LENGTH) return end;
  // Camera file names differ only at the end. Split only between words or digits, because other letters may be joined.
  const from = Math.max(name.length - SHORT_NAME_LENGTH - 3, 1);
  const found = /[ _-](?=[^ _-])|\d(?=\d{4}$)/.exec(name.slice(from, end));
  return found ? from + found.index + 1 : end;
}
