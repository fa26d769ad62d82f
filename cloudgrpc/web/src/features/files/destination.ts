/** The folder that new files and folders go to. */
import { t } from "../../lib/language.ts";
import { isFolderList, listing, nameOf } from "./browse/listing.ts";

export interface Destination {
  folderId: string;
  /** The address of the folder's page. */
  path: string;
  /** What people call it. */
  name: string;
  /** Why nothing can be added now; "" if it can. */
  refusal: string;
}

/** Where files go that are given now: into the folder that is shown, or else into one's own. */
export function currentDestination(): Destination {
  const { id, path, permission, error } = listing.value;
  if (!isFolderList(path)) return { folderId: "", path: "/", name: t("Files"), refusal: "" };
  const unknown = id === undefined && t(error ? "Couldn't open this folder" : "Opening folder…");
  const refusal = unknown || (permission === "read" ? t("You can view this folder, but you can't edit it.") : "");
  return { folderId: id ?? "", path, name: nameOf(listing.value), refusal };
}
