/** Lets an edited photo take its original's place, as it does in Google Photos. */
import type { Photo } from "../missing_files.ts";
import type { Contents } from "./contents.ts";

/** Return the file ID of each original's edit, by the original's file ID. Both must be in the drive. */
export function findStoredEdits(photos: Photo[], { edits }: Contents): Map<string, string> {
  const fileIds = new Map(photos.map(({ item, fileId }) => [item, fileId]));
  const stored = new Map<string, string>();
  for (const [original, edit] of edits) {
    const [originalId, editId] = [fileIds.get(original), fileIds.get(edit)];
    if (originalId && editId && originalId !== editId) stored.set(originalId, editId);
  }
  return stored;
}
