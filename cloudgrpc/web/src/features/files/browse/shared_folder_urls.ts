/**
 * Make a shared folder's URL work for everyone with access, by adding the folder's ID. The owner's path means nothing
 * to other members.
 */
import { effect } from "@preact/signals";
import { call, isError } from "../../../lib/api.ts";
import { address, navigate, pathTo } from "../../../lib/router.ts";
import { isSignedIn } from "../../../lib/session.ts";
import { splitPath } from "../entries.ts";
import { listing } from "./listing.ts";

export function watchSharedUrls(): void {
  effect(() => {
    const { place, query } = address.value;
    const id = place === "files" && query.get("id");
    if (id && isSignedIn.value && id !== listing.peek().id) redirectToFolder(id);
  });
  effect(() => {
    const [{ id, path, hasMembers }, { place, parts }] = [listing.value, address.value];
    if (hasMembers && place === "files" && path === pathTo(parts) && !location.search) {
      history.replaceState(history.state, "", `${path}?id=${id}`);
    }
  });
}

/**
 * Redirect to the folder with this ID.
 *
 * The path is ignored, because a member may have their own folder with that name, or the owner may have renamed the
 * folder.
 */
async function redirectToFolder(folderId: string): Promise<void> {
  const before = address.value;
  let path = `/shared/${encodeURIComponent(folderId)}`;
  try {
    const found = await call("FileService/ResolvePath", { folderId });
    if (found.permission === "own") path = pathTo(splitPath(found.path));
  } catch (error) {
    if (!isError(error, "not_found")) return;
  }
  if (address.value === before && path !== pathTo(before.parts)) navigate(path, { replace: true });
}
