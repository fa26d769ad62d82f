/** Copy other people's files to the user's drive, because albums and links can only contain their owner's files. */
import { call, isError } from "../../../lib/api.ts";
import { size } from "../../../lib/format.ts";
import { numberedName } from "../../../lib/free_names.ts";
import { plural, t } from "../../../lib/language.ts";
import { refreshStorage } from "../../../lib/session.ts";
import { drive, type Entry, runForEach, withLiveVideos } from "../../files/index.ts";
import { changeMembers } from "../album_items.ts";

/** Every released translation of `copyFolderName`. They're listed here because only the current language is loaded. */
const KNOWN_FOLDER_NAMES = ["Saved from others", "Photos reçues"];

/** Return a message saying how many photos will be copied, or "" if no copies are needed. */
export function describeCopies(entries: Entry[]): string {
  const foreign = entries.filter(isOwnedByOther);
  if (!foreign.length) return "";
  const bytes = withLiveVideos(foreign).reduce((sum, entry) => sum + entry.size, 0);
  return t(
    plural(
      "{n} shared photo will be copied to your “{folder}” folder and use {size} of your storage.",
      "{n} shared photos will be copied to your “{folder}” folder and use {size} of your storage.",
    ),
    { n: foreign.length, folder: copyFolderName(), size: size(bytes) },
  );
}

/** Add the entries in order. If a copy fails, add the remaining entries and then throw its error. */
export async function addEntries(albumId: string, entries: Entry[]): Promise<void> {
  const { ids, errors } = await copyToOwnDrive(entries);
  await changeMembers(albumId, "addedIds", ids);
  if (errors.length) throw errors[0];
}

/** Copy the entries that belong to others. Return the IDs of the user's own entries and of the copies, in order. */
export async function copyToOwnDrive(entries: Entry[]): Promise<{ ids: string[]; errors: unknown[] }> {
  const foreign = entries.filter(isOwnedByOther);
  const folderId = foreign.length ? await ensureCopyFolder() : "";
  const copyIds = new Map<Entry, string>();
  // Copy one at a time, because two files may need the same name.
  const { failed } = await runForEach(
    foreign,
    async (entry) => copyIds.set(entry, await findOrCreateCopy(entry, folderId)),
    1,
  );
  if (foreign.length) refreshStorage().catch(() => {});
  const ids = entries.flatMap((entry) => isOwnedByOther(entry) ? copyIds.get(entry) ?? [] : entry.id);
  return { ids, errors: failed.map(({ error }) => error) };
}

export function isOwnedByOther({ parent }: Entry): boolean {
  return parent.permission !== "own";
}

/** The folder for copies is outside "Photos", which the user may have shared with someone else. */
export function copyFolderName(): string {
  return t("Saved from others");
}

/** Reuse the folder even if it was created in another language. */
async function ensureCopyFolder(): Promise<string> {
  for (const name of new Set([copyFolderName(), ...KNOWN_FOLDER_NAMES])) {
    const folderId = (await lookUp("", name))?.folder?.folderId;
    if (folderId) return folderId;
  }
  return await drive.create("", copyFolderName());
}

/**
 * Copy a photo, or reuse an earlier copy, and return its ID. Both files of a Live Photo get the same number suffix, if
 * any.
 */
async function findOrCreateCopy(photo: Entry, folderId: string): Promise<string> {
  const files = withLiveVideos([photo]);
  for (let number = 1;; number++) {
    const names = files.map(({ name }) => number > 1 ? numberedName(name, number) : name);
    const ids = await Promise.all(files.map((file, at) => findExistingCopy(file, folderId, names[at])));
    if (ids.includes(undefined)) continue;
    for (const [at, { id: fileId }] of files.entries()) {
      ids[at] ||= (await call("FileService/CopyFile", { fileId, targetFolderId: folderId, newName: names[at] })).fileId;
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
  const { file } = await call("FileService/ResolvePath", { folderId: original.id });
  return file?.checksum && file.checksum === existing.file?.checksum ? existing.file.fileId : undefined;
}

async function lookUp(folderId: string, name: string) {
  try {
    return await call("FileService/ResolvePath", { folderId, path: `/${name}` });
  } catch (error) {
    if (!isError(error, "not_found")) throw error;
  }
}
