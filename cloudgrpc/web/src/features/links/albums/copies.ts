/** Copy other people's files to the user's drive, because albums and links can only contain their owner's files. */
import { call } from "../../../lib/api.ts";
import { size } from "../../../lib/format.ts";
import { numberedName } from "../../../lib/free_names.ts";
import { plural, t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { refreshStorage } from "../../../lib/session.ts";
import { drive, type Entry, runForEach, withLiveVideos } from "../../files/index.ts";
import { changeMembers } from "../album_items.ts";
import type { Shareable } from "../links.ts";
import { findPrivateFolder, lookUp } from "../private_folders.ts";

/** Every released name of the folder for copies. They're listed here because only the current language is loaded. */
const PHOTO_FOLDER_NAMES = ["Saved from others", "Photos reçues"];
const DOCUMENT_FOLDER_NAMES = ["Shared copies", "Copies partagées"];

/** Return a message saying how many photos will be copied, or "" if no copies are needed. */
export function useCopiesNote(entries: Entry[]): string {
  const folder = useCopyFolderName(entries);
  const foreign = entries.filter(isOwnedByOther);
  if (!foreign.length) return "";
  const bytes = withLiveVideos(foreign).reduce((sum, entry) => sum + entry.size, 0);
  return t(
    plural(
      "{n} shared photo will be copied to your “{folder}” folder and use {size} of your storage.",
      "{n} shared photos will be copied to your “{folder}” folder and use {size} of your storage.",
    ),
    { n: foreign.length, folder, size: size(bytes) },
  );
}

/** Add the entries in order. If a copy fails, add the remaining entries and then throw its error. */
export async function addEntries(albumId: string, entries: Entry[]): Promise<void> {
  const { ids, errors } = await copyToOwnDrive(entries);
  await changeMembers(albumId, "addedIds", ids);
  if (errors.length) throw errors[0];
}

/**
 * Copy the entries that belong to others. Return the IDs of the user's own entries and of the copies, in order. With
 * `forSharing`, each original's folder history shows that a copy was shared.
 */
export async function copyToOwnDrive(
  entries: Entry[],
  { forSharing = false } = {},
): Promise<{ ids: string[]; errors: unknown[] }> {
  const foreign = entries.filter(isOwnedByOther);
  const folderId = foreign.length ? await ensureCopyFolder(entries) : "";
  const copyIds = new Map<Entry, string>();
  // Copy one at a time, because two files may need the same name.
  const { failed } = await runForEach(
    foreign,
    async (entry) => copyIds.set(entry, await findOrCreateCopy(entry, folderId, forSharing)),
    1,
  );
  if (foreign.length) refreshStorage().catch(() => {});
  const ids = entries.flatMap((entry) => isOwnedByOther(entry) ? copyIds.get(entry) ?? [] : entry.id);
  return { ids, errors: failed.map(({ error }) => error) };
}

export function isOwnedByOther({ parent }: Entry): boolean {
  return parent.permission !== "own";
}

/** Return the name of the folder that copies would go to. It's only looked up if any of the entries needs a copy. */
export function useCopyFolderName(entries: Entry[]): string {
  const isNeeded = entries.some(isOwnedByOther);
  const { data } = useLoaded(async () => isNeeded ? await findCopyFolder(entries) : undefined, isNeeded);
  return data?.name ?? listFolderNames(entries)[0];
}

function listFolderNames(entries: Entry[]): string[] {
  const arePhotos = entries.filter(isOwnedByOther).every(({ kind }) => kind === "picture" || kind === "video");
  return arePhotos ? [t("Saved from others"), ...PHOTO_FOLDER_NAMES] : [t("Shared copies"), ...DOCUMENT_FOLDER_NAMES];
}

/** Reuse the folder even if it was created in another language, but never one that anyone else can open. */
function findCopyFolder(entries: Entry[]): Promise<Shareable> {
  return findPrivateFolder([...new Set(listFolderNames(entries))]);
}

async function ensureCopyFolder(entries: Entry[]): Promise<string> {
  const { fileId, name } = await findCopyFolder(entries);
  return fileId ?? await drive.create("", name);
}

/**
 * Copy a photo, or reuse an earlier copy, and return its ID. Both files of a Live Photo get the same number suffix, if
 * any.
 */
async function findOrCreateCopy(photo: Entry, folderId: string, forSharing: boolean): Promise<string> {
  const files = withLiveVideos([photo]);
  for (let number = 1;; number++) {
    const names = files.map(({ name }) => number > 1 ? numberedName(name, number) : name);
    const ids = await Promise.all(files.map((file, at) => findExistingCopy(file, folderId, names[at])));
    if (ids.includes(undefined)) continue;
    for (const [at, { id: fileId }] of files.entries()) {
      if (ids[at] && !forSharing) continue;
      const request = { fileId, targetFolderId: folderId, newName: names[at], forSharing, earlierCopyId: ids[at] };
      ids[at] = (await call("FileService/CopyFile", request)).fileId;
    }
    return ids[0]!;
  }
}

/**
 * Return the ID of an identical file with this name, "" if the name is free, or undefined if something else uses it.
 */
async function findExistingCopy(original: Entry, folderId: string, name: string): Promise<string | undefined> {
  const existing = await lookUp(folderId, name);
  if (!existing) return "";
  if (existing.file?.isUnreadable) return undefined;
  const { file } = await call("FileService/ResolvePath", { folderId: original.id });
  return file?.checksum && file.checksum === existing.file?.checksum ? existing.file.fileId : undefined;
}
