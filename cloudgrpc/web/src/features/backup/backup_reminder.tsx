/** Decide when other views remind the user about a backup or an import. */
import type { JSX } from "preact";
import { address } from "../../lib/router.ts";
import { lazyView } from "../../ui/lazy.tsx";
import { notBackedUpCount, wasImportInterrupted } from "./backup_status.ts";

const Notes = lazyView<typeof import("./backup_notes.tsx")>("BackupNotes");

export function BackupReminder(): JSX.Element | null {
  const { place, parts } = address.value;
  if (parts.length || !["files", "photos"].includes(place)) return null;
  return wasImportInterrupted.value || notBackedUpCount.value > 0 ? <Notes /> : null;
}
