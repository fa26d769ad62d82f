/** The destination folder for new files and folders. */
import { t } from "../../lib/language.ts";
import { getFolderName, isFolderList, listing } from "./browse/listing.ts";
import { entryUrl } from "./entries.ts";

export interface Destination {
  folderId: string;
  /** The URL of the folder's page. */
  path: string;
  /** The folder's display name. */
  name: string;
  /** The reason that nothing can be added right now, or "" if adding is allowed. */
  refusal: string;
}

/** Return where new files should go: the folder being shown, or otherwise the user's root folder. */
export function currentDestination(): Destination {
  const { id, path, permission, error } = listing.value;
  if (!isFolderList(path)) return { folderId: "", path: "/", name: t("Files"), refusal: "" };
  const unknown = id === undefined && t(error ? "Couldn't open this folder" : "Opening folder…");
  const refusal = unknown || (permission === "read" ? t("You can view this folder, but you can't edit it.") : "");
  return { folderId: id ?? "", path, name: getFolderName(listing.value), refusal };
}

/** Return where files that are dropped on an element should go. A folder's row or tile takes them itself. */
export function destinationAt(target: EventTarget | null): Destination {
  const id = (target as Element | null)?.closest?.("[data-id]")?.getAttribute("data-id");
  const folder = listing.value.entries.find((entry) => entry.id === id && entry.isFolder);
  if (!folder) return currentDestination();
  const refusal = folder.parent.permission === "read" ? t("You can view this folder, but you can't edit it.") : "";
  return { folderId: folder.id, path: entryUrl(folder, ""), name: folder.name, refusal };
}
