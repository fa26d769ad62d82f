/** Decide when to check the kept items with the server. There's no polling, so an idle tab uses no data. */
import { computed, effect, untracked } from "@preact/signals";
import { isOnline, refusalCount } from "../../lib/api.ts";
import { t } from "../../lib/language.ts";
import { OFFLINE_CACHE } from "../../lib/offline_cache.ts";
import { address, navigate } from "../../lib/router.ts";
import { account } from "../../lib/session.ts";
import { toast } from "../../ui/dialogs.tsx";
import { listing, offlineCopies } from "../files/index.ts";
import { prepareWorker } from "./downloading.ts";
import { findKeptPath } from "./folder_links.ts";
import { items, loadItems } from "./store.ts";
import { syncItem } from "./syncing.ts";

const RECHECK_MS = 10 * 60_000;

let checkedAt = 0;
const queuedIds = new Set<string>();
let queue = Promise.resolve();

export async function watchOfflineItems(): Promise<void> {
  new BroadcastChannel(OFFLINE_CACHE).onmessage = ({ data: reason }) => {
    if (reason === "evicted") toast(t("Some offline copies were removed to make room for your uploads."));
    loadItems();
  };
  await loadItems();
  // A forced reload bypasses the service worker.
  if (!navigator.serviceWorker.controller) prepareWorker([]).catch(() => {});
  const canSync = computed(() => isOnline.value && !!account.value);
  effect(() => {
    void refusalCount.value;
    if (canSync.value) untracked(syncAll);
  });
  effect(() => {
    const path = isOnline.value ? undefined : findKeptPath(address.value, offlineCopies.value.lists);
    if (path) untracked(() => navigate(path, { replace: true }));
  });
  computed(describeVisibleChanges).subscribe((changes) => changes && syncAll());
  document.addEventListener("visibilitychange", () => {
    if (document.hidden) return;
    loadItems();
    if (Date.now() - checkedAt > RECHECK_MS) syncAll();
  });
}

/** Check the items one at a time, so that the page the user is viewing still gets its share of the connection. */
export function syncAll(): void {
  checkedAt = Date.now();
  for (const { id } of items.peek().filter(({ id }) => !queuedIds.has(id))) {
    queuedIds.add(id);
    queue = queue.then(async () => {
      queuedIds.delete(id);
      if (isOnline.peek() && account.peek()) await syncItem(id);
    }).catch(reportError);
  }
}

/** Return a string that identifies how the list on screen differs from the copies, or "" if it doesn't. */
function describeVisibleChanges(): string {
  const { path, entries, isComplete, offlineAt } = listing.value;
  if (!isComplete || offlineAt) return "";
  const { files, lists } = offlineCopies.value;
  const kept = lists.get(path);
  const changed = entries.filter(({ id, version, isFolder }) =>
    !isFolder && (kept || files.has(id)) && files.get(id)?.version !== version
  );
  const count = kept && kept.entries.length !== entries.length ? [entries.length] : [];
  return [...count, ...changed.map(({ id, version }) => `${id}.${version}`)].join();
}
