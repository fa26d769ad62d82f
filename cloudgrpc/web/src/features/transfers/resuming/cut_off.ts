/** Uploads that a reload, a closed browser or another device left unfinished. They continue with the same files. */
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

const STILL_MS = 120_000; // without progress for this long, no other device is sending an upload

export const cutOff = signal<CutOff[]>([]);

/** Find what is unfinished: in this browser's memory at once, and what other devices left after two minutes. */
export async function findCutOff(): Promise<void> {
  const userId = account.value?.userId;
  if (!userId) return;
  const [all, tabs] = [await recall(userId), await openTabs()];
  const own = all.filter(({ tab }) => !tabs.has(tab));
  const open = own.filter(({ stored }) => !stored);
  // What is done is remembered only beside something that is not.
  if (!open.length) await forget(own.map(({ key }) => key));
  cutOff.value = open;
  const known = new Set(all.map(({ fingerprint }) => fingerprint));
  const before = await unfinished(known);
  if (!before.size) return;
  await new Promise((resolve) => setTimeout(resolve, STILL_MS));
  const still = [...await unfinished(known)].filter(([key]) => before.has(key)).map(([, upload]) => upload);
  if (account.value?.userId === userId && still.length) cutOff.value = [...cutOff.value, ...still];
}

/** Return the server's unfinished uploads that a page began, by their ID and the time until which they are kept. */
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

/** What to choose again: the names of files, and of folders that were given as a whole. */
export function namesOf(uploads: readonly CutOff[]): string[] {
  return [...new Set(uploads.map(({ path }) => path.split("/")[0]))];
}

/** Let the person choose the same files again, and continue those that are the same. */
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

/** Forget them, also on the server, where they take storage. */
export async function dropCutOff(): Promise<void> {
  const uploads = cutOff.value;
  cutOff.value = [];
  await forget(uploads.flatMap(({ key }) => key ?? []));
  for (const { url } of uploads) {
    const uploadId = nameOf(url ?? "").replace(/\?.*/, "");
    if (uploadId) await call("UploadService/CancelUpload", { uploadId }).catch(() => {});
  }
}
