/** The name and folder chosen for a scan or a shared file. They're stored, because phones often reload a tab. */
import { inDestinations } from "../../lib/database.ts";
import { getCacheOwner, getDraftKey } from "../../lib/unsaved_work.ts";

export interface Folder {
  folderId: string;
  /** The URL of the folder's page. */
  path: string;
  name: string;
}

export interface Destination {
  name?: string | undefined;
  folder?: Folder | undefined;
}

export function loadDestination(draftId: string): Promise<Destination | undefined> {
  return inDestinations("readonly", (store) => store.get(getDraftKey(draftId)));
}

export async function storeDestination(draftId: string, { name, folder }: Destination): Promise<void> {
  const record = { key: getDraftKey(draftId), userId: getCacheOwner(), name, folder };
  // On a full phone, falling back to the user's private root folder is safer than keeping an earlier choice.
  if (!await inDestinations("readwrite", (store) => store.put(record))) await deleteDestination(draftId);
}

export function deleteDestination(draftId: string): Promise<unknown> {
  return inDestinations("readwrite", (store) => store.delete(getDraftKey(draftId)));
}
