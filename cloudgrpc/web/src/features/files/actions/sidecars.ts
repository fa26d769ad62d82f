/** Take photos' hidden sidecar files along when the photos are downloaded or moved. */
import { call } from "../../../lib/api.ts";
import { inBatches } from "../../../lib/batches.ts";
import { hasReaders } from "../audience/readers.ts";
import { type Entry, toEntry } from "../entries.ts";
import { type BulkOutcome, runForEach } from "./bulk_operations.ts";

const PHOTOS_PER_REQUEST = 200; // The server's limit.

export interface Sidecar extends Entry {
  /** Every photo that the file describes, including those that weren't selected. */
  photoIds: string[];
}

/** Return the sidecar files of the photos among `entries`, except those that are in `entries` themselves. */
export async function findSidecars(entries: Entry[]): Promise<Sidecar[]> {
  const photos = new Map(entries.filter(({ media, kind }) => media && kind !== "pdf").map((one) => [one.id, one]));
  const found = new Map<string, Sidecar>();
  for (const sidecarsOf of inBatches([...photos.keys()], PHOTOS_PER_REQUEST)) {
    const { sidecars = [] } = await call("FileService/ResolvePath", { sidecarsOf });
    for (const { file = {}, photoIds = [] } of sidecars) {
      const { parent } = photos.get(photoIds.find((id) => photos.has(id))!)!;
      found.set(file.fileId!, { ...toEntry(file, parent), photoIds });
    }
  }
  for (const { id } of entries) found.delete(id);
  return [...found.values()];
}

/** Return whether anyone new could read these sidecar files in a folder. They can contain a photo's location. */
export async function wouldReveal(sidecars: Sidecar[], targetFolderId: string): Promise<boolean> {
  for (const fileIds of inBatches(sidecars.map(({ id }) => id), PHOTOS_PER_REQUEST)) {
    const { gained } = await call("SharingService/PreviewAccessChange", { action: "move", fileIds, targetFolderId });
    if (hasReaders(gained)) return true;
  }
  return false;
}

/**
 * Put sidecar files next to the photos that were moved. `newNames` has those photos' IDs, with "" for an unchanged name.
 *
 * `put` is told whether to copy the file instead, because a photo that stays behind still needs it.
 */
export function followPhotos(
  sidecars: Sidecar[],
  newNames: Map<string, string>,
  put: (sidecar: Sidecar, newName: string, isCopy: boolean) => Promise<unknown>,
): Promise<BulkOutcome<Sidecar>> {
  return runForEach(sidecars.filter(({ photoIds }) => photoIds.some((id) => newNames.has(id))), (sidecar) => {
    const moved = sidecar.photoIds.filter((id) => newNames.has(id));
    // Under its old name, a numbered photo's sidecar file would describe the photo that caused the numbering.
    const photoName = moved.map((id) => newNames.get(id)).find(Boolean);
    const extension = sidecar.name.slice(sidecar.name.lastIndexOf("."));
    return put(sidecar, photoName ? photoName + extension : "", moved.length < sidecar.photoIds.length);
  });
}
