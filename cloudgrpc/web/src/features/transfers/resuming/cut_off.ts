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
import { chosen, itemOf } from "../choosing/choosing.ts";
import { Folders } from "../folders.ts";
import { list } from "../list.ts";
import { nameOf } from "../names.ts";
import { next } from "../queue.ts";
import { rememberedOf } from "../sending/sending.ts";
import { type Batch, newUpload } from "../upload.ts";
import { isOurs } from "./fingerprint.ts";
import { match } from "./matching.ts";
import { forget, openTabs, recall, remember, type Remembered } from "./memory.ts";

export type CutOff = Omit<Remembered, "key" | "userId" | "tab" | "stored" | "at"> & { key: string | undefined };

const STILL_MS = 120_000; // after this long without progress, no other device is still uploading

export const cutOff = signal<CutOff[]>([]);

/** Find interrupted uploads: this browser's immediately, and those from other devices after two minutes. */
export async function findCutOff(): Promise<void> {
  const userId = account.value?.userId;
  if (!userId) return;
  const [all, tabs] = [await recall(userId), await openTabs()];
  const own = all.filter(({ tab }) => !tabs.has(tab));
  const open = own.filter(({ stored }) => !stored);
  // Records of finished uploads are only kept while there are also unfinished ones.
  if (!open.length) await forget(own.map(({ key }) => key));
  cutOff.value = open;
  const known = new Set(all.map(({ fingerprint }) => fingerprint));
  const before = await unfinished(known);
  if (!before.size) return;
  await new Promise((resolve) => setTimeout(resolve, STILL_MS));
  const still = [...await unfinished(known)].filter(([key]) => before.has(key)).map(([, upload]) => upload);
  if (account.value?.userId === userId && still.length) cutOff.value = [...cutOff.value, ...still];
}

/** Return the server's unfinished uploads that the web app started, keyed by ID and expiry time. */
async function unfinished(known: Set<string>): Promise<Map<string, CutOff>> {
  const found = new Map<string, CutOff>();
  for (let pageToken = "";;) {
    const { uploads = [], nextPageToken = "" } = await call("UploadService/ListUploads", { pageToken });
    for (const { uploadId, fingerprint = "", filename = "", parentFolderId = "", fileSize, endsAt } of uploads) {
      if (!isOurs(fingerprint) || known.has(fingerprint)) continue;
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
export function namesOf(uploads: readonly CutOff[]): string[] {
  return [...new Set(uploads.map(({ path }) => path.split("/")[0]))];
}

/** Let the user choose the files again, and resume the uploads whose files match. */
export async function continueCutOff(): Promise<void> {
  const isFolder = cutOff.value.some(({ path }) => path.includes("/"));
  const items = (await chosen(isFolder ? "folder" : "files")).map(itemOf);
  if (!items.length) return;
  const found = match(items, cutOff.value);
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
  cutOff.value = cutOff.value.filter((each) => !found.has(each));
  await remember(uploads.map(rememberedOf));
  list(uploads);
  next();
}

/** Discard the interrupted uploads, including on the server, where they use storage. */
export async function dropCutOff(): Promise<void> {
  const uploads = cutOff.value;
  cutOff.value = [];
  await forget(uploads.flatMap(({ key }) => key ?? []));
  for (const { url } of uploads) {
    const uploadId = nameOf(url ?? "").replace(/\?.*/, "");
    if (uploadId) await call("UploadService/CancelUpload", { uploadId }).catch(() => {});
  }
}
