/** Convert what earlier releases stored in the browser to today's formats. */
import { LAST_BACKUP } from "./offline.ts";

/** Release 0.4.0 remembered one backup folder, with an object for each file, and kept its backup time separately. */
export interface OldFolderFields {
  readAt: number;
  entries: { path: string }[];
}

export function convertBackupFolder<T extends OldFolderFields>({ entries, ...folder }: T) {
  const lastBackupMs = Date.parse(localStorage.getItem(LAST_BACKUP) ?? "");
  const backedUpAt = lastBackupMs >= folder.readAt ? folder.readAt : undefined;
  return { ...folder, paths: entries.map(({ path }) => path), backedUpAt };
}
