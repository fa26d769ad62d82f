/**
 * Hides backed-up folders that contain a `.nomedia` file, as the phone's gallery does.
 *
 * Backups skip hidden files, so the server can't see that file for itself.
 */
import { call } from "../../lib/api.ts";
import { folderOf, nameOf } from "../transfers/index.ts";

/**
 * The paths of folders that still need to be hidden. A folder doesn't exist until its first photo has been uploaded.
 */
const waiting = new Set<string>();

/** Queue the `.nomedia` folders to be hidden, given the destination paths of all the selected files. */
export function noteNoMedia(paths: string[]): void {
  // Never hide the backup's top-level folder.
  const markers = paths.filter((path) => nameOf(path) === ".nomedia" && folderOf(path).includes("/"));
  for (const marker of markers) hide(folderOf(marker));
}

/** Hide any pending folders that contain a newly uploaded file. */
export function hideFoldersAbove(path: string): void {
  for (const folder of [...waiting]) {
    if (path.startsWith(`${folder}/`)) hide(folder);
  }
}

async function hide(path: string): Promise<void> {
  waiting.add(path);
  try {
    const { folder } = await call("FileService/ResolvePath", { path: `/${path}` });
    await call("FileService/SetHidden", { fileIds: [folder?.folderId ?? ""], isHidden: true, keepsChoice: true });
    waiting.delete(path);
  } catch {
    // This is retried when the folder's next photo is uploaded, and on the next backup.
  }
}
