/** Backing up a phone: what a first visit needs. */
import { UNFINISHED_BACKUP } from "../../lib/offline.ts";
import { withLater } from "../../ui/lazy.tsx";

/** Go on with a backup that an earlier visit has left, if there is one. */
export function resumeBackup(): void {
  if (localStorage.getItem(UNFINISHED_BACKUP)) withLater<typeof import("./later.ts")>((later) => later.resumeBackup());
}
