/** Bring a kept item up to date. Each file's previous copy stays in use until the new one is complete. */
import { signal } from "@preact/signals";
import { call, isUnavailable } from "../../lib/api.ts";
import { errorText } from "../../lib/errors.ts";
import { t } from "../../lib/language.ts";
import { isDeviceFull } from "../../lib/offline_cache.ts";
import { toast } from "../../ui/dialogs.tsx";
import { checkRoom, downloadSnapshot, prepareWorker } from "./downloading.ts";
import { findMissing, listParts, needsConsent, type OfflineItem, sumBytes, withoutRemovedFiles } from "./items.ts";
import { ItemGoneError, planItem } from "./planning.ts";
import { changeItems, isComplete, items, loadItems, removeItem, storedKeys, updateItem } from "./store.ts";

interface SyncStatus {
  percent?: number;
  /** The size of a download that's waiting for the user to agree. */
  updateBytes?: number;
  error?: unknown;
}

/** The status of each item, by ID. */
export const statuses = signal<Record<string, SyncStatus | undefined>>({});

export function describeFailure(error: unknown): string {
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
      setStatus(id, await updateCopy(item, isAgreed, removed.signal));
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

async function updateCopy(item: OfflineItem, isAgreed: boolean, signal: AbortSignal): Promise<SyncStatus> {
  const { id } = item;
  const latest = await planItem(item, item.pending ?? item.copy);
  const { name } = latest;
  const missing = findMissing(listParts(latest), storedKeys.peek());
  if (missing.length || item.isUnavailable) {
    // The download may never finish, so deleted files can't wait for it.
    const [copy, pending] = [item.copy, item.pending].map((old) => old && withoutRemovedFiles(old, latest));
    await updateItem(id, { name, copy, pending, isUnavailable: undefined });
  }
  if (!isAgreed && needsConsent(missing, listParts(item.pending))) {
    return { updateBytes: sumBytes(missing) };
  }
  await checkRoom(sumBytes(missing));
  await prepareWorker(latest.readers);
  let copy = latest;
  if (missing.length || item.pending) {
    setStatus(id, { percent: 0 });
    await updateItem(id, { pending: latest });
    const totalBytes = sumBytes(latest.files.flatMap(({ parts }) => parts)) || 1;
    let doneBytes = 0;
    const { snapshot, failure } = await downloadSnapshot(latest, signal, ({ bytes }) => {
      doneBytes += bytes;
      setStatus(id, { percent: Math.floor(100 * doneBytes / totalBytes) });
    });
    if (failure || listParts(snapshot).some(({ isFallback }) => isFallback)) {
      await updateItem(id, { pending: snapshot });
      if (failure) throw failure;
      return updateCopy({ ...item, pending: snapshot }, false, signal);
    }
    copy = snapshot;
  }
  await updateItem(id, { name, copy, pending: undefined });
  if (!item.copy && !signal.aborted && isComplete({ ...item, copy })) {
    toast(t("“{name}” is available offline.", { name }));
  }
  return {};
}
