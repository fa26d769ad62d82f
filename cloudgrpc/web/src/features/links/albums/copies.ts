/** Add files to an album. An album can only contain its owner's files, so other people's files are copied first. */
import { call, isError } from "../../../lib/api.ts";
import { size } from "../../../lib/format.ts";
import { numbered } from "../../../lib/free_names.ts";
import { plural, t } from "../../../lib/language.ts";
import { refreshStorage } from "../../../lib/session.ts";
import { drive, type Entry, forEach, withMotions } from "../../files/index.ts";
import { changeMembers } from "../members.ts";

/** Every released translation of `folderName`. They're listed here because only the current language is loaded. */
const KNOWN_FOLDER_NAMES = ["Saved from others", "Photos reçues"];

/** Return a message saying how many photos will be copied, or "" if no copies are needed. */
export function copyNote(entries: Entry[]): string {
  const foreign = entries.filter(isForeign);
  if (!foreign.length) return "";
  const bytes = withMotions(foreign).reduce((sum, entry) => sum + entry.size, 0);
  return t(
    plural(
      "{n} shared photo will be copied to your “{folder}” folder and use {size} of your storage.",
      "{n} shared photos will be copied to your “{folder}” folder and use {size} of your storage.",
    ),
    { n: foreign.length, folder: folderName(), size: size(bytes) },
  );
}

/** Add the entries in order. If a copy fails, add the remaining entries and then throw its error. */
export async function addEntries(albumId: string, entries: Entry[]): Promise<void> {
  const foreign = entries.filter(isForeign);
  const folderId = foreign.length ? await folderForCopies() : "";
  const copyIds = new Map<Entry, string>();
  // Copy one at a time, because two photos may need the same name.
  const { failed } = await forEach(foreign, async (entry) => copyIds.set(entry, await copyOnce(entry, folderId)), 1);
  const ids = entries.flatMap((entry) => isForeign(entry) ? copyIds.get(entry) ?? [] : entry.id);
  await changeMembers(albumId, "addedIds", ids);
  if (foreign.length) refreshStorage().catch(() => {});
  if (failed.length) throw failed[0].error;
}

function isForeign({ parent }: Entry): boolean {
  return parent.permission !== "own";
}

/** The folder for copies is outside "Photos", which the user may have shared with someone else. */
function folderName(): string {
  return t("Saved from others");
}

/** Reuse the folder even if it was created in another language. */
async function folderForCopies(): Promise<string> {
  for (const name of new Set([folderName(), ...KNOWN_FOLDER_NAMES])) {
    const folderId = (await lookUp("", name))?.folder?.folderId;
    if (folderId) return folderId;
  }
  return await drive.create("", folderName());
}

/**
 * Copy a photo, or reuse an earlier copy, and return its ID. Both files of a Live Photo get the same number suffix, if
 * any.
 */
async function copyOnce(photo: Entry, folderId: string): Promise<string> {
  const files = withMotions([photo]);
  for (let number = 1;; number++) {
    const names = files.map(({ name }) => number > 1 ? numbered(name, number) : name);
    const ids = await Promise.all(files.map((file, at) => earlierCopy(file, folderId, names[at])));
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
async function earlierCopy(original: Entry, folderId: string, name: string): Promise<string | undefined> {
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
