/**
 * Hides backed-up folders that contain a `.nomedia` file, as the phone's gallery does.
 *
 * Backups skip hidden files, so the server can't see that file for itself.
 */
import { call } from "../../lib/api.ts";
import { basename, dirname } from "../transfers/index.ts";

/**
 * The paths of folders that still need to be hidden. A folder doesn't exist until its first photo has been uploaded.
 */
const pendingFolders = new Set<string>();

/** Queue the `.nomedia` folders to be hidden, given the destination paths of all the selected files. */
export function hideNoMediaFolders(paths: string[]): void {
  // Never hide the backup's top-level folder.
  const markers = paths.filter((path) => basename(path) === ".nomedia" && dirname(path).includes("/"));
  for (const marker of markers) hideFolder(dirname(marker));
}

/** Hide any pending folders that contain a newly uploaded file. */
export function hidePendingParents(path: string): void {
  for (const folder of [...pendingFolders]) {
    if (path.startsWith(`${folder}/`)) hideFolder(folder);
  }
}

async function hideFolder(path: string): Promise<void> {
  pendingFolders.add(path);
  try {
    const { folder } = await call("FileService/ResolvePath", { path: `/${path}` });
    await call("FileService/SetHidden", { fileIds: [folder?.folderId ?? ""], isHidden: true, keepsChoice: true });
    pendingFolders.delete(path);
  } catch {
    // This is retried when the folder's next photo is uploaded, and on the next backup.
  }
}
