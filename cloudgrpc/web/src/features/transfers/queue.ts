/** The upload queue, which keeps sending files whichever page is shown. */
import { ApiError, isError, isOnline } from "../../lib/api.ts";
import { plural, t } from "../../lib/language.ts";
import { randomId } from "../../lib/random.ts";
import { refreshStorage } from "../../lib/session.ts";
import { toast } from "../../ui/dialogs.tsx";
import { addEntries, drive, listing, refresh, toEntry } from "../files/index.ts";
import { recordOriginal } from "./contents/originals.ts";
import { failureText, FileChangedError, isReadable } from "./failures.ts";
import { Folders } from "./folders.ts";
import { addToList, announcement, getUploads, notifyChanged, removeFromList, speed } from "./list.ts";
import { dirname } from "./names.ts";
import { prepareUploads } from "./preflight.ts";
import { deleteRecords, saveRecords } from "./resuming/saved_uploads.ts";
import { getModifiedNs } from "./sending/file_time.ts";
import { chooseRecovery } from "./sending/recovery.ts";
import { canStart, isSmall } from "./sending/scheduling.ts";
import { getUploadKey, sendUpload, toRecord } from "./sending/sending.ts";
import { chooseGroup, sendGroup } from "./sending/small_uploads.ts";
import type { StoredFile } from "./sending/tus.ts";
import { summarize } from "./summary.ts";
import {
  type Batch,
  isActive,
  isOwnDrive,
  newUpload,
  type Target,
  type Upload,
  UploadHeldError,
  type UploadItem,
  type UploadRules,
} from "./upload.ts";

export type { Target, UploadItem };

const REFRESH_MS = 300;
// extra refresh delay per listed entry, so that long listings don't take bandwidth from uploads
const MS_PER_ENTRY = 10;
const FORGET_DELAY_MS = 10_000;
const MAX_RENAME_TRIES = 10;
const MAX_INSTANT_ENTRIES = 2000; // a longer list is too slow to update after every upload

/** Upload files to a folder. `emptyFolders` lists the paths of empty folders. */
export function addFiles(items: UploadItem[], target: Target, emptyFolders: string[] = []): Upload[] {
  if (getUploads().every(({ state }) => state === "done")) removeFromList(getUploads());
  const batch: Batch = { target, folders: new Folders(target.folderId, drive) };
  const uploads = items.map((item) => newUpload(item, batch));
  addToList(uploads);
  if (uploads.length) {
    announcement.value = t(plural("Uploading {n} file", "Uploading {n} files"), { n: uploads.length });
  }
  prepareAndStart(batch, uploads, emptyFolders);
  return uploads;
}

/** Upload files under the user's root folder, following `rules` instead of prompting the user. */
export function addFilesWithRules(items: (UploadItem & Partial<Upload>)[], rules: UploadRules): Batch {
  if (getUploads().every(({ state }) => state === "done")) removeFromList(getUploads());
  const batch: Batch = { target: { folderId: "", path: "/" }, folders: new Folders("", drive), rules };
  addToList(items.map((item) => ({ ...newUpload(item, batch), ...item, isAlone: true, state: "waiting" })));
  announcement.value = t(plural("Uploading {n} file", "Uploading {n} files"), { n: items.length });
  queueMicrotask(processQueue);
  return batch;
}

/** Check the destinations of uploads in the "preparing" state, then start sending them. */
export async function prepareAndStart(batch: Batch, uploads: Upload[], emptyFolders: string[] = []): Promise<void> {
  try {
    if (batch.rules) { for (const upload of uploads) upload.state = "waiting"; }
    else removeFromList(await prepareUploads(batch, uploads, emptyFolders));
  } catch (error) {
    if (!uploads.length) toast(failureText(error));
    for (const upload of uploads) if (upload.state === "preparing") fail(upload, error);
  }
  if (emptyFolders.length) refreshIfShown(batch);
  processQueue();
}

/** Start as many waiting uploads as the scheduler allows. */
export function processQueue(): void {
  notifyChanged();
  for (const upload of getUploads()) {
    if (upload.state !== "waiting" && upload.state !== "held") continue;
    upload.state = upload.batch.rules?.holdUp(upload) ? "held" : "waiting";
  }
  if (!isOnline.peek()) return;
  const now = Date.now();
  const waiting = new Set(getUploads().filter(({ state, retryAt }) => state === "waiting" && retryAt <= now));
  const running = [...inFlightSizes];
  const refused = new Set<boolean>(); // keyed by isLarge
  for (const upload of waiting) {
    const isLarge = !isSmall(upload.file.size);
    if (refused.has(isLarge)) continue;
    const group = chooseGroup(upload, waiting, speed.perSecond());
    const size = group.reduce((sum, { file }) => sum + file.size, 0);
    if (canStart(size, running, speed.perSecond())) {
      running.push(size);
      for (const each of group) waiting.delete(each);
      runGroup(group, size);
    } else if (refused.add(isLarge).size === 2) return;
  }
}

/** Stop sending a file. The bytes that the server has confirmed are kept. */
export function abortUpload(upload: Upload): void {
  const { stop } = upload;
  upload.stop = undefined;
  upload.sent = upload.kept;
  stop?.abort();
}

/** The sizes of all requests in flight. */
const inFlightSizes: number[] = [];

async function runGroup(uploads: Upload[], size: number): Promise<void> {
  const stop = new AbortController();
  for (const upload of uploads) Object.assign(upload, { state: "running", stop, error: undefined });
  inFlightSizes.push(size);
  const outcomes = await sendAndGetResults(uploads, stop.signal);
  inFlightSizes.splice(inFlightSizes.indexOf(size), 1);
  uploads.forEach((upload, at) => {
    if (upload.stop !== stop) return; // paused or removed in the meantime
    const outcome = outcomes[at];
    upload.stop = undefined;
    if (!(outcome instanceof Error)) finish(upload, outcome);
    else if (stop.signal.aborted) upload.state = "waiting"; // aborted by another upload in its group
    else handleUploadError(upload, outcome, uploads.length > 1);
  });
  showInList(uploads);
  saveRecords(uploads.filter(({ state }) => state === "done").map(toRecord));
  processQueue();
  if (!getUploads().some(isActive)) handleQueueIdle();
}

async function sendAndGetResults(uploads: Upload[], signal: AbortSignal): Promise<(StoredFile | Error)[]> {
  try {
    return uploads.length > 1 ? await sendGroup(uploads, signal) : [await sendUpload(uploads[0], signal)];
  } catch (error) {
    const cause = uploads.length > 1 || await isReadable(uploads[0].file) ? error as Error : new FileChangedError();
    return uploads.map(() => cause);
  }
}

function finish(upload: Upload, stored: StoredFile): void {
  upload.state = "done";
  upload.stored = stored;
  refreshIfShown(upload.batch);
  if (isOwnDrive(upload.batch)) recordOriginal(upload, stored).then(() => upload.batch.rules?.end(upload));
}

/** Decide what happens to an upload after an error. */
function handleUploadError(upload: Upload, error: unknown, wasInGroup: boolean): void {
  upload.sent = upload.kept;
  upload.state = "waiting";
  if (error instanceof UploadHeldError) return;
  const recovery = chooseRecovery(error, upload.tries++);
  if (upload.batch.rules && isNameTaken(error) && upload.tries < MAX_RENAME_TRIES) {
    return void Object.assign(upload, { isReady: false, requestId: randomId(), url: undefined });
  }
  if (wasInGroup && recovery.how === "failed") {
    upload.isAlone = true; // the server reports better errors for single files
    return;
  }
  if (recovery.how === "offline") isOnline.value = false;
  else if (recovery.how === "later") {
    upload.retryAt = Date.now() + recovery.afterS * 1000;
    setTimeout(processQueue, recovery.afterS * 1000 + 10);
  } else if (recovery.how === "full" && isOwnDrive(upload.batch)) {
    // The drive is full. If this upload belongs to a backup (a batch with `rules`), make the other backup uploads wait
    // too, because each rejected one would waste a photo's worth of data. The ones that fit in the free storage will
    // resume.
    const others = upload.batch.rules
      ? getUploads().filter(({ batch, state }) => batch.rules && state === "waiting")
      : [];
    for (const each of [upload, ...others]) each.state = "full";
    refreshStorage().catch(() => {});
  } else if (error instanceof ApiError && error.code === "not_found") handleMissingFolder(upload, error);
  else fail(upload, error);
}

function isNameTaken(error: unknown): boolean {
  return isError(error, "version_moved") || isError(error, "name_taken");
}

function fail(upload: Upload, error: unknown): void {
  upload.state = "failed";
  upload.error = error;
  announcement.value = `${upload.name}: ${failureText(error)}`;
}

/** Handle a missing folder. Subfolders are recreated, but if the target itself is gone, the whole batch fails. */
function handleMissingFolder(upload: Upload, error: unknown): void {
  upload.batch.folders.forget(dirname(upload.path));
  if (upload.tries < 2 && dirname(upload.path)) return;
  for (const each of getUploads()) if (each.batch === upload.batch && each.state === "waiting") fail(each, error);
}

/** Announce the result and forget completed batches, once no uploads are active. */
function handleQueueIdle(): void {
  const { all, done } = summarize(getUploads());
  if (done === all) announcement.value = t(plural("{n} file uploaded", "{n} files uploaded"), { n: all });
  refreshStorage().catch(() => {});
  const open = new Set(getUploads().filter(({ state }) => state !== "done").map(({ batch }) => batch));
  const complete = getUploads().filter(({ batch }) => !open.has(batch)).map(getUploadKey);
  // Wait first, because another tab with the same files may still need these records.
  setTimeout(() => deleteRecords(complete), FORGET_DELAY_MS);
}

/** Add finished uploads to the open folder, a round trip before its next refresh would show them. */
function showInList(uploads: Upload[]): void {
  const { id, base, names, top, permission, entries } = listing.peek();
  // The root folder's listing has no ID.
  const parentFolderId = id || entries[0]?.parentId;
  const added = uploads.flatMap(({ state, stored, batch, path, name, file }) => {
    if (state !== "done" || !stored || batch.target.folderId !== id || dirname(path)) return [];
    const details = { filename: name, fileSize: String(file.size), mimeType: file.type, parentFolderId };
    const times = { modifiedAt: new Date().toISOString(), attributes: { modifiedNs: getModifiedNs(file) } };
    return toEntry({ ...stored, ...details, ...times }, { base, names, top, permission });
  });
  if (added.length && entries.length < MAX_INSTANT_ENTRIES) addEntries(added);
}

let refreshTimer = 0;

function refreshIfShown({ target }: Batch): void {
  if (refreshTimer || (listing.peek().id !== target.folderId && !target.replaces)) return;
  refreshTimer = self.setTimeout(async () => {
    await refresh();
    refreshTimer = 0;
  }, REFRESH_MS + listing.peek().entries.length * MS_PER_ENTRY);
}
