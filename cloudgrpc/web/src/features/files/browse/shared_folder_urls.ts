/**
 * Make a shared folder's URL work for everyone with access, by adding the folder's ID. The owner's path means nothing
 * to other members.
 */
import { effect, untracked } from "@preact/signals";
import { call, isError, isOnline } from "../../../lib/api.ts";
import { address, navigate, pathTo } from "../../../lib/router.ts";
import { isSignedIn } from "../../../lib/session.ts";
import { splitPath } from "../entries.ts";
import { listing } from "./listing.ts";

export function watchSharedUrls(): void {
  effect(() => {
    const { place, parts, query } = address.value;
    const id = place === "files" && query.get("id");
    if (!id || !isSignedIn.value || id === listing.peek().id) return;
    if (isOnline.value) redirectToFolder(id);
    // Without a path, the user's root folder would pass for the linked one.
    else if (!parts.length) untracked(() => navigate(getSharedUrl(id), { replace: true }));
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
  let path = getSharedUrl(folderId);
  try {
    const found = await call("FileService/ResolvePath", { folderId });
    if (found.permission === "own") path = pathTo(splitPath(found.path));
  } catch (error) {
    if (!isError(error, "not_found")) return;
  }
  if (address.value === before && path !== pathTo(before.parts)) navigate(path, { replace: true });
}

function getSharedUrl(folderId: string): string {
  return `/shared/${encodeURIComponent(folderId)}`;
}
