/** Message types for the Office file readers. Each reader is a separate bundle that runs in a worker. */
import type { Tree } from "../preview/tree.ts";

export const MAX_ROWS = 2000;
export const MAX_COLUMNS = 100;

/** A whole document or a single sheet. `isCut` means that the content was truncated. */
export interface Page {
  name: string;
  trees: Tree[];
  isCut: boolean;
}

export type NoPreviewReason = "protected" | "old" | "large" | "damaged";
export type ReadResult = { pages: Page[] } | { refusal: NoPreviewReason };

/** The user's language and the two translated strings a worker needs. Workers don't load translations. */
export interface ReaderLocale {
  language: string;
  pictureMark: string;
  /** The placeholder for an equation, whose plain text would be misleading: one half would appear as "12". */
  equationMark: string;
}

export interface ReadRequest {
  bytes: Uint8Array;
  wording: ReaderLocale;
}
