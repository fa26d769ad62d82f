/** Applies Google's metadata to the photos in the drive, including photos that were there before the import. */
import { call } from "../../../lib/api.ts";
import { inBatches } from "../../../lib/batches.ts";
import { withRetries } from "../../transfers/index.ts";
import { FOLDER } from "../active_backup.ts";
import type { Photo } from "../missing_files.ts";
import type { Contents } from "./contents.ts";
import { findStoredEdits } from "./edits.ts";

const BATCH_SIZE = 100;

/**
 * Send the photos' metadata. Include duplicates, whose sidecar files may have more. Return the photos that got no
 * caption because their copy in the drive is shared with more people than the import's folder. Raises: ApiError.
 */
export async function applyMetadata(photos: Photo[], contents: Contents): Promise<Photo[]> {
  const { facts, locked } = contents;
  const edits = findStoredEdits(photos, contents);
  const known = photos
    .filter(({ item, fileId }) => fileId && (facts.has(item) || locked.has(item)))
    .map(({ item, fileId }) => ({ ...facts.get(item), fileId, isLocked: locked.has(item) }));

  const marks = known.map(({ fileId, takenAt, isFavourite, isArchived, isLocked, latitude, longitude }) => {
    // Don't mark a locked photo or an edit's original as a favourite, or it would appear in the favourites list.
    const isLeftOut = isLocked || edits.has(fileId ?? "");
    const shown = isLocked ? {} : { editId: edits.get(fileId ?? ""), latitude, longitude };
    return { fileId, takenAt, isFavourite: isFavourite && !isLeftOut, isHidden: isArchived || isLeftOut, ...shown };
  });
  for (const batch of inBatches(marks, BATCH_SIZE)) {
    await withRetries(() => call("FileService/ImportPhotoMarks", { photos: batch, importFolder: FOLDER }));
  }

  const captions = known
    .filter(({ caption, people }) => caption || people?.length)
    .map(({ fileId, caption, people }) => ({ fileId, text: caption, people }));
  const withheld = new Set<string | undefined>();
  for (const batch of inBatches(captions, BATCH_SIZE)) {
    const request = { captions: batch, keepsExisting: true, importFolder: FOLDER };
    const { withheldIds = [] } = await withRetries(() => call("FileService/SetCaptions", request));
    for (const id of withheldIds) withheld.add(id);
  }
  return photos.filter(({ fileId }) => withheld.delete(fileId));
}
