/** Keeps photos from Google's Locked Folder hidden, and outside the Photos folder, which the user might share. */
import { call, isError } from "../../../lib/api.ts";
import { freeName, numberedPrefix } from "../../../lib/free_names.ts";
import type { FileEntry, ResolvePathRequest, ResolvePathResponse } from "../../../lib/rpc_types.ts";
import { drive } from "../../files/index.ts";
import { allAlbums, changeMembers } from "../../links/later.ts";
import { basename, dirname, withRetries } from "../../transfers/index.ts";
import { FOLDER } from "../active_backup.ts";
import type { Photo } from "../missing_files.ts";
import type { Contents } from "./contents.ts";

// Not translated, so that an import in another language finds the same folder. The gateway also uses this name.
export const LOCKED_FOLDER = "Locked Folder";

/**
 * Create and hide the folder for locked photos before any of them are uploaded.
 *
 * Locked photos stored by an earlier import or a backup are moved into it, along with all their copies. Raises:
 * ApiError.
 */
export async function prepareLockedFolder(photos: Photo[], { locked, sideFiles }: Contents): Promise<void> {
  if (!locked.size) return;
  const folderId = await withRetries(async () => {
    const existing = await resolvePath({ path: `/${LOCKED_FOLDER}` });
    const id = existing.folder?.folderId ?? await drive.create("", LOCKED_FOLDER);
    await call("FileService/SetHidden", { fileIds: [id], isHidden: true, keepsChoice: true });
    return id;
  });
  const misplaced = new Map<string, MisplacedPhoto>();
  for (const { item, fileId } of photos) {
    if (!fileId || !locked.has(item)) continue;
    const copies = await withRetries(() => hideCopies(fileId, item.path, sideFiles.get(item)?.file.name));
    for (const copy of copies) misplaced.set(copy.file.fileId ?? "", copy);
  }
  if (!misplaced.size) return;

  // Remove the photos from albums before moving them. If the import is interrupted, running it again skips photos that
  // have already been moved.
  for (const { albumId = "" } of await withRetries(() => allAlbums())) {
    await withRetries(() => changeMembers(albumId, "removedIds", [...misplaced.keys()]));
  }
  for (const copy of misplaced.values()) await withRetries(() => moveWithSidecars(copy, folderId));
}

/** A locked photo stored where other people might access it, and the possible paths of its sidecar file. */
interface MisplacedPhoto {
  file: FileEntry;
  sidePaths: string[];
}

/**
 * Hide a photo and its copies, and return the ones that need to be moved.
 *
 * A copy that the owner has filed elsewhere or unhidden stays where it is.
 */
async function hideCopies(fileId: string, pathInExport: string, sideName?: string): Promise<MisplacedPhoto[]> {
  const { hiddenIds = [] } = await call("FileService/ImportPhotoMarks", { photos: [{ fileId, isHidden: true }] });
  const exportFolderName = basename(dirname(pathInExport));
  const misplaced = [];
  for (const id of hiddenIds) {
    const { file, path = "" } = await resolvePath({ folderId: id });
    const isImported = path.startsWith(`/${FOLDER}/`) || basename(dirname(path)) === exportFolderName;
    if (!file || !isImported || path.startsWith(`/${LOCKED_FOLDER}/`)) continue;
    misplaced.push({ file, sidePaths: [`${path}.json`, ...sideName ? [`${dirname(path)}/${sideName}`] : []] });
  }
  return misplaced;
}

async function moveWithSidecars({ file, sidePaths }: MisplacedPhoto, folderId: string): Promise<void> {
  for (const path of sidePaths) {
    const side = await resolvePath({ path });
    if (side.file) await move(side.file, folderId);
  }
  await move(file, folderId);
}

async function move({ fileId, filename = "" }: FileEntry, targetFolderId: string): Promise<void> {
  const taken = await drive.find(targetFolderId, [filename, numberedPrefix(filename)]);
  await call("FileService/MoveFile", { fileId, targetFolderId, newName: freeName(filename, taken.keys()) });
}

/** Resolve a path or ID. Return an empty response if it doesn't exist. */
async function resolvePath(request: ResolvePathRequest): Promise<ResolvePathResponse> {
  try {
    return await call("FileService/ResolvePath", request);
  } catch (error) {
    if (isError(error, "not_found")) return {};
    throw error;
  }
}
