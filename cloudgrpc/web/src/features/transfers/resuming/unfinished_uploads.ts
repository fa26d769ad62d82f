/**
 * Uploads that were interrupted by a reload or a closed browser, or left unfinished on another device. They resume when
 * the user chooses the same files again.
 */
import { signal } from "@preact/signals";
import { call } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import { account } from "../../../lib/session.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { drive } from "../../files/index.ts";
import { openFilePicker, toUploadItem } from "../picker/file_picker.ts";
import { Folders } from "../folders.ts";
import { addToList } from "../list.ts";
import { basename } from "../names.ts";
import { processQueue } from "../queue.ts";
import { toRecord } from "../sending/sending.ts";
import { type Batch, newUpload } from "../upload.ts";
import { isWebFingerprint } from "./fingerprint.ts";
import { resumeKeptUploads } from "./kept_uploads.ts";
import { matchFiles } from "./matching.ts";
import { deleteRecords, getOpenTabs, loadRecords, saveRecords, type UploadRecord } from "./saved_uploads.ts";

export type InterruptedUpload = Omit<UploadRecord, "key" | "userId" | "tab" | "stored" | "at"> & {
  key: string | undefined;
};

const STALLED_MS = 120_000; // after this long without progress, no other device is still uploading

export const interrupted = signal<InterruptedUpload[]>([]);

/** Find interrupted uploads: this browser's immediately, and those from other devices after two minutes. */
export async function findInterrupted(): Promise<void> {
  const userId = account.value?.userId;
  if (!userId) return;
  const kept = await resumeKeptUploads(userId);
  const [all, tabs] = [await loadRecords(userId), await getOpenTabs()];
  // Kept files don't need to be chosen again.
  const isKept = ({ folderId, path }: UploadRecord) =>
    kept.some((one) => one.target?.folderId === folderId && one.path === path);
  const own = all.filter((record) => !tabs.has(record.tab) && !isKept(record));
  const open = own.filter(({ stored }) => !stored);
  // Records of finished uploads are only kept while there are also unfinished ones.
  if (!open.length) await deleteRecords(own.map(({ key }) => key));
  interrupted.value = open;
  const known = new Set(all.map(({ fingerprint }) => fingerprint));
  const before = await fetchUnfinished(known);
  if (!before.size) return;
  await new Promise((resolve) => setTimeout(resolve, STALLED_MS));
  const still = [...await fetchUnfinished(known)].filter(([key]) => before.has(key)).map(([, upload]) => upload);
  if (account.value?.userId === userId && still.length) interrupted.value = [...interrupted.value, ...still];
}

/** Return the server's unfinished uploads that the web app started, keyed by ID and expiry time. */
async function fetchUnfinished(known: Set<string>): Promise<Map<string, InterruptedUpload>> {
  const found = new Map<string, InterruptedUpload>();
  for (let pageToken = "";;) {
    const { uploads = [], nextPageToken = "" } = await call("UploadService/ListUploads", { pageToken });
    for (const { uploadId, fingerprint = "", filename = "", parentFolderId = "", fileSize, endsAt } of uploads) {
      if (!isWebFingerprint(fingerprint) || known.has(fingerprint)) continue;
      found.set(`${uploadId} ${endsAt}`, {
        key: undefined,
        folderId: parentFolderId,
        folderPath: "",
        path: filename,
        name: filename,
        size: Number(fileSize ?? 0),
        time: 0,
        fingerprint,
        requestId: "",
        expectedVersion: undefined,
        url: `/uploads/${uploadId}`,
      });
    }
    pageToken = nextPageToken;
    if (!pageToken) return found;
  }
}

/** Return the names the user needs to choose again: single files, and folders that were added as a whole. */
export function topLevelNames(uploads: readonly InterruptedUpload[]): string[] {
  return [...new Set(uploads.map(({ path }) => path.split("/")[0]))];
}

/** Let the user choose the files again, and resume the uploads whose files match. */
export async function resumeInterrupted(): Promise<void> {
  const isFolder = interrupted.value.some(({ path }) => path.includes("/"));
  const items = (await openFilePicker(isFolder ? "folder" : "files")).map(toUploadItem);
  if (!items.length) return;
  const found = matchFiles(items, interrupted.value);
  if (!found.size) {
    return toast(
      t("The files you chose don't match the interrupted uploads, or have changed since the upload started."),
    );
  }
  const batches = new Map<string, Batch>();
  const uploads = [...found].map(([earlier, item]) => {
    const { folderId, folderPath, path, name, fingerprint, requestId, expectedVersion, url } = earlier;
    const target = { folderId, path: folderPath };
    const batch = batches.get(folderId) ?? { target, folders: new Folders(folderId, drive) };
    batches.set(folderId, batch);
    const upload = newUpload({ ...item, path }, batch);
    const known = { name, fingerprint, expectedVersion, url, requestId: requestId || upload.requestId };
    return Object.assign(upload, known, { state: "waiting" });
  });
  interrupted.value = interrupted.value.filter((each) => !found.has(each));
  await saveRecords(uploads.map(toRecord));
  addToList(uploads);
  processQueue();
}

/** Discard the interrupted uploads, including on the server, where they use storage. */
export async function discardInterrupted(): Promise<void> {
  const uploads = interrupted.value;
  interrupted.value = [];
  await deleteRecords(uploads.flatMap(({ key }) => key ?? []));
  for (const { url } of uploads) {
    const uploadId = basename(url ?? "").replace(/\?.*/, "");
    if (uploadId) await call("UploadService/CancelUpload", { uploadId }).catch(() => {});
  }
}
