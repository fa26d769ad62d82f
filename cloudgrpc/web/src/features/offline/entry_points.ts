/** The menu item and the start-up check. The rest of the feature only loads for people who use it. */
import { t } from "../../lib/language.ts";
import { OFFLINE_CACHE, OFFLINE_INDEX, readOffline } from "../../lib/offline_cache.ts";
import { withLater } from "../../ui/lazy.tsx";
import { type FileAction, offlineCopies } from "../files/index.ts";
import type { OfflineTarget } from "./items.ts";

type LazyExports = typeof import("./later.ts");

export function getOfflineAction({ id, name, kind }: OfflineTarget): FileAction {
  return {
    icon: "on-device",
    text: t("Available offline"),
    isChecked: offlineCopies.value.ids.has(id),
    isCommon: true,
    run: () => withLater<LazyExports>((later) => later.toggleOffline({ id, name, kind })),
  };
}

/** Start watching the kept items, either now or when any tab keeps the first one. */
export async function startOffline(): Promise<void> {
  if (!globalThis.BroadcastChannel) return;
  const watch = () => withLater<LazyExports>((later) => later.watchOfflineItems());
  if (await readOffline(OFFLINE_INDEX)) await watch();
  else new BroadcastChannel(OFFLINE_CACHE).addEventListener("message", watch, { once: true });
}
