/** What lists and previews know about the copies on this device. features/offline checks and publishes them. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { t } from "../../lib/language.ts";
import type { AlbumInfo } from "../../lib/rpc_types.ts";
import { Icon } from "../../ui/parts.tsx";
import type { Entry, Parent } from "./entries.ts";

/** The contents of a folder or an album. */
export interface OfflineList extends Parent {
  path: string;
  id?: string;
  album?: AlbumInfo;
  entries: Entry[];
}

export const offlineCopies = signal({
  /** Whether the user has chosen to keep anything, even if it isn't complete. */
  isUsed: false,
  /** The files, folders and albums that are complete, and current as far as we know. */
  ids: new Set<string>(),
  /** The complete files, by ID, including outdated ones. */
  files: new Map<string, Entry>(),
  /** The lists, by URL. */
  lists: new Map<string, OfflineList & { offlineAt: number }>(),
});

export function isSameVersion(copy: Entry, listed: Entry): boolean {
  return copy.version === listed.version && copy.size === listed.size;
}

/** Check whether the server is known to have a newer version than the copy on this device. */
export function isCopyOutdated(id: string, listed?: Entry): boolean {
  const copy = offlineCopies.value.files.get(id);
  return !!copy && (!!copy.offline?.isOutdated || (!!listed && !isSameVersion(copy, listed)));
}

/** `listed` is the row that the mark is in. It may show a version that no check has found yet. */
export function OfflineMark({ id, listed }: { id: string; listed?: Entry }): JSX.Element | null {
  if (!offlineCopies.value.ids.has(id) || isCopyOutdated(id, listed)) return null;
  return (
    <span class="mark offline" role="img" aria-label={t("Available offline")} title={t("Available offline")}>
      <Icon name="on-device" class="s" />
    </span>
  );
}
