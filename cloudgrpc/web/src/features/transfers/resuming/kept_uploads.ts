/**
 * Uploads that survive a closed tab. A photo from the camera, a scan or a file from another app can't be chosen again,
 * so the browser keeps a copy until the server has it, and the next visit continues the upload.
 */
import { signal } from "@preact/signals";
import { isError } from "../../../lib/api.ts";
import { inKeptFiles, type KeptFile } from "../../../lib/database.ts";
import {
  claimSharedFiles,
  DROPPED_FILES,
  getCacheOwner,
  isUnclaimed,
  listKeptFiles,
  requestPersistentStorage,
} from "../../../lib/unsaved_work.ts";
import { t } from "../../../lib/language.ts";
import { account } from "../../../lib/session.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { getUploads, removeFromList } from "../list.ts";
import { addFiles } from "../queue.ts";
import type { Target, Upload } from "../upload.ts";
import { getOpenTabs, TAB_ID } from "./saved_uploads.ts";

type KeptUpload = KeptFile & { target: Target };

const FOLDER_ERRORS = ["not_found", "read_only_share", "share_ended"] as const;

/** A counter that goes up whenever kept files may be waiting for the user to decide what to do with them. */
export const waitingChanges = signal(0);

/** This tab's kept uploads. `isRemoved` means that the user has removed the upload, but can still undo that. */
const tracked = new Map<Upload, KeptUpload & { isRemoved?: boolean }>();

/** Upload files and keep them until that has succeeded. Returns whether the browser could store them. */
export async function keepAndUpload(
  files: Pick<KeptFile, "key" | "file" | "path">[],
  to: KeptUpload["target"],
): Promise<boolean> {
  const target = { folderId: to.folderId, path: to.path, name: to.name };
  const userId = getOwnerId();
  const records = files.map(({ key, file, path }) => ({
    key,
    file,
    path,
    target,
    userId,
    tab: TAB_ID,
    isConfirmed: true,
  }));
  const stored = storeKeptFiles(records);
  records.forEach(startUpload);
  if (await stored) return true;
  toast(t("Couldn't keep a copy on this device. Leave this page open until the upload finishes."));
  return false;
}

/** Add or replace kept files, and return whether that succeeded. */
export async function storeKeptFiles(records: KeptFile[]): Promise<boolean> {
  requestPersistentStorage();
  // Record the owner now, because a full phone may reject that write when someone else signs in.
  const owned = records.map((record) => ({ ...record, userId: record.userId ?? getOwnerId() }));
  return !!await inKeptFiles("readwrite", (store) => owned.map((record) => store.put(record)).pop());
}

export async function deleteKeptFiles(records: Pick<KeptFile, "key">[]): Promise<void> {
  await inKeptFiles("readwrite", (store) => records.forEach(({ key }) => store.delete(key)));
}

/** Continue this user's kept uploads from tabs that have closed. Returns all kept files. */
export async function resumeKeptUploads(userId: string): Promise<KeptFile[]> {
  // If the session ended before the account had loaded, someone else can sign in without the page reloading.
  for (const [upload, record] of tracked) {
    if (!record.userId || record.userId === userId) continue;
    tracked.delete(upload);
    removeFromList([upload]);
  }
  if (sessionStorage.getItem(DROPPED_FILES)) toast(t("The files you shared weren't received. Try sharing them again."));
  sessionStorage.removeItem(DROPPED_FILES);
  const kept = await listKeptFiles();
  if (!kept.length) return kept;
  if (kept.some(isUnclaimed)) await claimSharedFiles(userId);
  requestPersistentStorage(); // the service worker, which stores files from other apps, isn't allowed to ask
  if (kept.some(({ isConfirmed }) => !isConfirmed)) waitingChanges.value++;
  const tabs = await getOpenTabs();
  const claimed: KeptUpload[] = [];
  // Read and claim in one transaction, so that two new tabs can't both take the same file.
  await inKeptFiles("readwrite", (store) => {
    const request = store.getAll();
    request.onsuccess = () => {
      for (const record of request.result) {
        if (!record.isConfirmed || !record.target || record.userId !== userId || tabs.has(record.tab)) continue;
        claimed.push(Object.assign(record, { tab: TAB_ID }));
        store.put(record);
      }
    };
  });
  claimed.forEach(startUpload);
  return kept;
}

/** Update the kept files after the upload list has changed. */
export function syncKeptUploads(): void {
  if (!tracked.size) return;
  const listed = new Set(getUploads());
  // Loop over a copy, because an upload that is restarted below would be missing from `listed`.
  for (const [upload, record] of [...tracked]) {
    const isRemoved = !listed.has(upload);
    if (upload.state === "done") {
      tracked.delete(upload);
      deleteKeptFiles([record]);
    } else if (isRemoved && upload.state === "preparing") {
      // The name was taken and the user cancelled. Keep the file, so that they can choose another name.
      tracked.delete(upload);
      storeKeptFiles([{ ...record, isConfirmed: false }]).then(() => waitingChanges.value++);
    } else if (isRemoved !== !!record.isRemoved) {
      record.isRemoved = isRemoved;
      if (isRemoved) deleteKeptFiles([record]);
      else storeKeptFiles([record]);
    } else if (!isRemoved && record.target.folderId && hasLostFolder(upload)) {
      tracked.delete(upload);
      removeFromList([upload]);
      toast(t("The folder you chose is no longer available."));
      askWhereToSave(record);
    }
  }
}

async function askWhereToSave(record: KeptUpload): Promise<void> {
  if (await storeKeptFiles([{ ...record, isConfirmed: false }])) waitingChanges.value++;
  // The phone is full, so this tab may have the only copy. The user's root folder is always private.
  else keepAndUpload([record], { folderId: "", path: "/" });
}

function getOwnerId(): string | undefined {
  return account.value?.userId ?? getCacheOwner();
}

function hasLostFolder({ state, error }: Upload): boolean {
  return state === "failed" && FOLDER_ERRORS.some((code) => isError(error, code));
}

function startUpload(record: KeptUpload): void {
  const [upload] = addFiles([record], record.target);
  tracked.set(upload, record);
}
