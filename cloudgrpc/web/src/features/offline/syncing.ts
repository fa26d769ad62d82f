/** Bring a kept item up to date. Each file's previous copy stays in use until the new one is complete. */
import { signal } from "@preact/signals";
import { call, isUnavailable } from "../../lib/api.ts";
import { errorText } from "../../lib/errors.ts";
import { t } from "../../lib/language.ts";
import { isDeviceFull } from "../../lib/offline_cache.ts";
import { toast } from "../../ui/dialogs.tsx";
import { getAllowanceBytes, hasFailedWrite, setFailedWrite, spendAllowance } from "./data_limits.ts";
import { checkRoom, deviceFullError, downloadFiles, prepareWorker } from "./downloading.ts";
import {
  chooseDownloads,
  countMissingBytes,
  divideSnapshot,
  isStored,
  listParts,
  type OfflineFile,
  type OfflineItem,
  type Snapshot,
  sumBytes,
} from "./items.ts";
import { ItemGoneError, planItem } from "./planning.ts";
import { changeItems, isComplete, items, loadItems, removeItem, storedKeys, updateItem } from "./store.ts";
import { VideoNotReadyError } from "./videos.ts";

interface SyncStatus {
  percent?: number;
  error?: unknown;
}

/** The status of each item, by ID. */
export const statuses = signal<Record<string, SyncStatus | undefined>>({});

export function describeFailure(error: unknown): string {
  if (error instanceof VideoNotReadyError) {
    return t("We're preparing a video so it can play on this device. Try again in a few minutes.");
  }
  return isDeviceFull(error) ? t("This device is full. Free up some space and try again.") : errorText(error);
}

/** Check an item with the server, and download what's missing. Failures are reported in `statuses`. */
export async function syncItem(id: string, { isAgreed = false } = {}): Promise<void> {
  await navigator.locks.request(`offline ${id}`, async () => {
    await loadItems();
    const item = items.peek().find((each) => each.id === id);
    if (!item) return;
    const removed = new AbortController();
    const unsubscribe = items.subscribe((all) => all.some((each) => each.id === id) || removed.abort());
    try {
      await updateCopy(item, isAgreed, removed.signal);
      setStatus(id, {});
      const wasUnfinished = !item.copy || !!item.pending?.files.length || isAgreed;
      if (wasUnfinished && isComplete(item)) toast(t("“{name}” is available offline.", { name: item.name }));
    } catch (error) {
      setStatus(id, removed.signal.aborted ? {} : { error });
      if (isUnavailable(error)) await updateItem(id, { isUnavailable: true });
      else if (error instanceof ItemGoneError) await replaceGoneItem(item);
      else await loadItems(); // the files that did arrive can be opened
    } finally {
      unsubscribe();
    }
  });
}

/** Download an item because the user asked to, even if a write has failed before. */
export function retryItem(id: string, options: { isAgreed: boolean }): Promise<void> {
  setFailedWrite(id, false);
  return syncItem(id, options);
}

/** Delete a copy, and keep the item's successor instead if it only has a new owner. */
async function replaceGoneItem({ id, name, kind, userId }: OfflineItem): Promise<void> {
  const found = kind !== "album"
    ? await call("SharingService/FindTransferredFolder", { folderId: id, path: "/" }).catch(() => undefined)
    : undefined;
  const newId = kind === "folder" ? found?.folderId : found?.fileId;
  if (newId) {
    // This lists no files, so a large download still needs the user's consent.
    const href = kind === "folder" ? `/shared/${newId}` : `/preview/${newId}`;
    const pending = { name, href, files: [], lists: [], readers: [], checkedAt: Date.now() };
    await changeItems((all) =>
      all.some((each) => each.id === newId) ? all : [...all, { id: newId, name, kind, userId, pending }]
    ).catch(() => {}); // a full device must still delete the old copy
  }
  // This comes second, so that closing the page in between doesn't lose the successor.
  await removeItem(id);
  if (newId) await syncItem(newId);
  if (!items.peek().some((each) => each.id === newId && isComplete(each))) {
    toast(t("“{name}” is no longer available offline.", { name }));
  }
}

function setStatus(id: string, status: SyncStatus): void {
  statuses.value = { ...statuses.peek(), [id]: status };
}

async function updateCopy(item: OfflineItem, isAgreed: boolean, signal: AbortSignal): Promise<void> {
  const latest = await planItem(item);
  const keys = storedKeys.peek();
  const missing = latest.files.filter((file) => !isStored(file, keys));
  if (!missing.length) {
    setFailedWrite(item.id, false);
    await saveContents(item.id, latest, []);
    return prepareWorker(latest.readers);
  }
  // The browser's estimate of its free space can't be trusted, so each new attempt would spend data to fail again.
  const isPaused = hasFailedWrite(item.id);
  const automatic = chooseDownloads(item, latest, keys, isPaused ? 0 : getAllowanceBytes());
  const chosen = isAgreed ? missing : automatic.chosen;
  // If this were recorded as agreed, a download that can't fit would hold up every later change.
  if (isAgreed) await checkRoom(countMissingBytes(missing, keys));
  const agreed = { ...latest, files: latest.files.map(withoutFallbackMarks) };
  await recordFailedWrite(item.id, saveContents(item.id, agreed, chosen));
  if (!isAgreed) spendAllowance(automatic.unaskedBytes);
  if (isPaused) throw deviceFullError();
  if (!chosen.length) return;
  await checkRoom(countMissingBytes(chosen, keys));
  await prepareWorker(latest.readers);
  const hasFallbacks = await recordFailedWrite(item.id, downloadChosen(item.id, agreed, chosen, signal));
  const updated = items.peek().find(({ id }) => id === item.id);
  if (hasFallbacks && updated) await updateCopy(updated, false, signal);
}

/** Download files and record the result. Return whether any of them turned out to need its original instead. */
async function downloadChosen(
  id: string,
  latest: Snapshot,
  chosen: OfflineFile[],
  signal: AbortSignal,
): Promise<boolean> {
  const keys = storedKeys.peek();
  const totalBytes = sumBytes(listParts({ files: chosen })) || 1;
  let doneBytes = totalBytes - countMissingBytes(chosen, keys);
  const onProgress = (bytes: number) => {
    doneBytes += bytes;
    setStatus(id, { percent: Math.min(100, Math.floor(100 * doneBytes / totalBytes)) });
  };
  onProgress(0);
  const { files, failure } = await downloadFiles(chosen.map(withoutFallbackMarks), { keys, signal, onProgress });
  await loadItems();
  const downloaded = new Map(files.map((file) => [file.entry.id, file]));
  await saveContents(
    id,
    { ...latest, files: latest.files.map((file) => downloaded.get(file.entry.id) ?? file) },
    files,
  );
  if (failure) throw failure;
  return listParts({ files }).some(({ isFallback }) => isFallback);
}

function saveContents(id: string, latest: Snapshot, chosen: OfflineFile[]): Promise<void> {
  const update = (item: OfflineItem) => {
    const { copy, pending } = divideSnapshot(item, latest, chosen, storedKeys.peek());
    return { ...item, name: latest.name, isUnavailable: undefined, copy, pending };
  };
  return changeItems((all) => all.map((item) => item.id === id ? update(item) : item));
}

/** Once a file has been chosen or is listed as waiting, a fallback is a part like any other. */
function withoutFallbackMarks({ entry, parts }: OfflineFile): OfflineFile {
  return { entry, parts: parts.map(({ url, bytes }) => ({ url, bytes })) };
}

function recordFailedWrite<T>(id: string, work: Promise<T>): Promise<T> {
  return work.catch((error) => {
    if (isDeviceFull(error)) setFailedWrite(id, true);
    throw error;
  });
}
