/** Add or remove any number of album files, in batches that fit the per-request limit. */
import { call } from "../../lib/api.ts";
import { inBatches } from "../../lib/batches.ts";

export const PER_CALL = 1000;

export async function changeMembers(albumId: string, change: "addedIds" | "removedIds", ids: string[]): Promise<void> {
  for (const batch of inBatches(ids, PER_CALL)) {
    await call("SharingService/ChangeAlbum", { albumId, [change]: batch });
  }
}
