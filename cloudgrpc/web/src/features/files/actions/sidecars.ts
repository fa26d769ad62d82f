/** Take photos' hidden sidecar files along when the photos are downloaded or moved. */
import { call, isError } from "../../../lib/api.ts";
import { inBatches } from "../../../lib/batches.ts";
import { normalizeName } from "../../../lib/free_names.ts";
import { hasReaders } from "../audience/readers.ts";
import { drive } from "../drive.ts";
import { type Entry, toEntry } from "../entries.ts";
import { type BulkOutcome, runForEach } from "./bulk_operations.ts";

const PHOTOS_PER_REQUEST = 200; // The server's limit.

export interface Sidecar extends Entry {
  /** Every photo that the file describes, including those that weren't selected. */
  photoIds: string[];
  checksum?: string | undefined;
}

/** Return the sidecar files of the photos among `entries`, except those that are in `entries` themselves. */
export async function findSidecars(entries: Entry[]): Promise<Sidecar[]> {
  const photos = new Map(entries.filter(({ media, kind }) => media && kind !== "pdf").map((one) => [one.id, one]));
  const found = new Map<string, Sidecar>();
  for (const sidecarsOf of inBatches([...photos.keys()], PHOTOS_PER_REQUEST)) {
    const { sidecars = [] } = await call("FileService/ResolvePath", { sidecarsOf });
    for (const { file = {}, photoIds = [] } of sidecars) {
      const { parent } = photos.get(photoIds.find((id) => photos.has(id))!)!;
      found.set(file.fileId!, { ...toEntry(file, parent), photoIds, checksum: file.checksum });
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
export async function followPhotos(
  sidecars: Sidecar[],
  folderId: string,
  newNames: Map<string, string>,
  put: (sidecar: Sidecar, newName: string, isCopy: boolean) => Promise<unknown>,
): Promise<BulkOutcome<Sidecar>> {
  const following = sidecars.filter(({ photoIds }) => photoIds.some((id) => newNames.has(id)));
  const alreadyThere = new Set<Sidecar>();
  const { done, failed } = await runForEach(following, async (sidecar) => {
    const moved = sidecar.photoIds.filter((id) => newNames.has(id));
    // Under its old name, a numbered photo's sidecar file would describe the photo that caused the numbering.
    const photoName = moved.map((id) => newNames.get(id)).find(Boolean);
    const extension = sidecar.name.slice(sidecar.name.lastIndexOf("."));
    const newName = photoName ? photoName + extension : "";
    try {
      await put(sidecar, newName, moved.length < sidecar.photoIds.length);
    } catch (error) {
      // Another of its photos may have taken a copy there earlier.
      if (!isError(error, "name_taken") || !await hasCopy(folderId, newName || sidecar.name, sidecar)) throw error;
      alreadyThere.add(sidecar);
    }
  });
  return { done: done.filter((sidecar) => !alreadyThere.has(sidecar)), failed };
}

async function hasCopy(folderId: string, name: string, { checksum }: Sidecar): Promise<boolean> {
  return !!checksum && (await drive.find(folderId, [name])).get(normalizeName(name))?.checksum === checksum;
}
