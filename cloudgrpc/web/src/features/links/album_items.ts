/** Add or remove any number of album files, in batches that fit the per-request limit. */
import { call } from "../../lib/api.ts";
import { inBatches } from "../../lib/batches.ts";

export const MAX_IDS_PER_REQUEST = 1000;

export async function changeMembers(albumId: string, change: "addedIds" | "removedIds", ids: string[]): Promise<void> {
  for (const batch of inBatches(ids, MAX_IDS_PER_REQUEST)) {
    await call("SharingService/ChangeAlbum", { albumId, [change]: batch });
  }
}
