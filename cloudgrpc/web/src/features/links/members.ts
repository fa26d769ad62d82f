/** Put any number of files into an album, although one call takes only some. */
import { call } from "../../lib/api.ts";

export const PER_CALL = 1000;

export async function changeMembers(albumId: string, change: "addedIds" | "removedIds", ids: string[]): Promise<void> {
  for (let start = 0; start < ids.length; start += PER_CALL) {
    await call("SharingService/ChangeAlbum", { albumId, [change]: ids.slice(start, start + PER_CALL) });
  }
}
