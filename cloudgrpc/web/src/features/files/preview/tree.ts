/** Formatted text as plain data. Only these tags and properties are allowed, so a file can't inject markup. */

export interface Branch {
  tag: Tag;
  children: Tree[];
  /** For "a" and "img": the unchecked URL from the file. The renderer must check it with `linkOf`. */
  url?: string | undefined;
  /** For "ol": the starting number. */
  start?: number;
  /** For "li": the item's number, and the numbering style ("1", "a", "A", "i" or "I"). */
  value?: number;
  type?: string;
  /** For "img": the image data, if it's embedded in the file. */
  picture?: Blob;
  /** For "td" and "th". */
  align?: "center" | "right" | undefined;
  colSpan?: number | undefined;
  rowSpan?: number | undefined;
}
export type Tree = string | Branch;
export type Tag = typeof TAGS[number];

export const TAGS = [
  ...["h2", "h3", "h4", "h5", "h6", "p", "blockquote", "pre", "hr", "ul", "ol", "li", "section"] as const,
  ...["table", "thead", "tbody", "tr", "th", "td"] as const,
  ...["a", "img", "b", "i", "s", "code", "br", "sub", "sup"] as const,
] as const;
