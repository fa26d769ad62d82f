/** Bring a kept item up to date. Each file's previous copy stays in use until the new one is complete. */
import { signal } from "@preact/signals";
import { call } from "../../lib/api.ts";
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
      if (error instanceof ItemGoneError) await replaceGoneItem(item);
      else await loadItems(); // the files that did arrive can be opened
    } finally {
      unsubscribe();
    }
  });
}

/** Delete a copy, and keep the folder's successor instead if it only has a new owner. */
async function replaceGoneItem({ id, name, kind, userId }: OfflineItem): Promise<void> {
  await removeItem(id);
  const found = kind === "folder"
    ? await call("SharingService/FindTransferredFolder", { folderId: id, path: "/" }).catch(() => undefined)
    : undefined;
  const newId = found?.folderId;
  if (newId) {
    // This lists no files, so a large download still needs the user's consent.
    const pending = { name, href: `/shared/${newId}`, files: [], lists: [], readers: [], checkedAt: Date.now() };
    await changeItems((all) =>
      all.some((each) => each.id === newId) ? all : [...all, { id: newId, name, kind, userId, pending }]
    );
    await syncItem(newId);
  }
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
  if (missing.length) {
    // The download may never finish, so deleted files can't wait for it.
    const [copy, pending] = [item.copy, item.pending].map((old) => old && withoutRemovedFiles(old, latest));
    await updateItem(id, { name, copy, pending });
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
