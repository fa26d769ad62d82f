/** Put files in a folder, and ask the user how to resolve name conflicts. */
import { call, isError } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { freeName, normalizeName, numberedPrefix } from "../../../lib/free_names.ts";
import { plural, t } from "../../../lib/language.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { confirmAccessChange } from "../audience/access_change.tsx";
import type { Destination } from "../dialogs/folders.tsx";
import { askAboutConflicts, type ConflictChoice } from "../dialogs/name_conflicts.tsx";
import { drive, type ExistingItem } from "../drive.ts";
import type { Entry } from "../entries.ts";
import { type BulkOutcome, reportOutcome, runForEach } from "./bulk_operations.ts";
import { canCombine, mergeFolders } from "./folder_merge.ts";
import { putNumbered } from "./numbering.ts";
import { findSidecars, followPhotos, type Sidecar, wouldReveal } from "./sidecars.ts";

/**
 * Puts one entry in the destination. `replaced` is the version of the existing file that the user agreed to replace.
 */
export type PutEntry = (entry: Entry, newName: string, replaced?: number) => Promise<unknown>;

export async function moveTo(entries: Entry[], folder: Destination): Promise<void> {
  // A move to another person's drive makes a copy, and puts the original in the trash.
  const copyIds = new Map<string, string | undefined>();
  const newNames = new Map<string, string>();
  const copiedIds = new Set<string>();
  const put = async (fileId: string, targetFolderId: string, newName: string) => {
    const { copyId } = await call("FileService/MoveFile", { fileId, targetFolderId, newName, betweenDrives: true });
    copyIds.set(fileId, copyId);
  };
  const putEntry: PutEntry = async ({ id }, newName) => {
    await put(id, folder.id, newName);
    newNames.set(id, newName);
  };
  const putSidecar = async ({ id }: Entry, newName: string, isCopy: boolean) => {
    if (!isCopy) return put(id, folder.id, newName);
    const { fileId } = await call("FileService/CopyFile", { fileId: id, targetFolderId: folder.id, newName });
    copyIds.set(id, fileId);
    copiedIds.add(id);
  };
  const undo = async ({ id, parentId, name }: Entry) => {
    const copyId = copyIds.get(id);
    if (!copyId) return put(id, parentId, name);
    if (!copiedIds.has(id)) await call("HistoryService/RestoreFile", { fileId: id });
    await call("FileService/DeleteFile", { fileId: copyId });
  };
  const elsewhere = entries.filter(({ parentId }) => parentId !== folder.id);
  if (!elsewhere.length) return toast(t("Already in “{folder}”.", { folder: folder.name }));
  if (!await confirmPlacing("move", elsewhere, folder)) return;
  let sidecars: Sidecar[], isRevealing: boolean;
  try {
    sidecars = await findSidecars(elsewhere);
    isRevealing = await wouldReveal(sidecars, folder.id);
  } catch (error) {
    return toast(errorText(error));
  }
  const { done, failed } = await putInFolder(elsewhere, folder.id, putEntry, t("Move"), ["both", "skip"]);
  const followers = await followPhotos(isRevealing ? [] : sidecars, folder.id, newNames, putSidecar);
  const words = [
    t(plural("{n} item moved to “{folder}”.", "{n} items moved to “{folder}”."), {
      n: done.length,
      folder: folder.name,
    }),
    ...isRevealing ? [t("Sidecar files weren't moved because more people have access to that folder.")] : [],
  ];
  const outcome = { done: [...done, ...followers.done], failed: [...failed, ...followers.failed] };
  await reportOutcome(outcome, words.join(" "), undo);
}

/** Return whether to go ahead with a move or copy. Ask first if it would change who has access. */
export function confirmPlacing(action: "move" | "copy", entries: Entry[], folder: Destination): Promise<boolean> {
  const hasPhotos = entries.some(({ media, kind }) => media && kind !== "pdf");
  return confirmAccessChange(action, entries.map(({ id }) => id), { targetFolderId: folder.id, hasPhotos });
}

export async function putInFolder(
  entries: Entry[],
  folderId: string,
  put: PutEntry,
  button: string,
  choices: ConflictChoice[],
): Promise<BulkOutcome> {
  const first = await runForEach(entries, (entry) => put(entry, ""));
  const taken = first.failed.filter(({ error }) => isError(error, "name_taken")).map(({ entry }) => entry);
  if (!taken.length) return first;
  const names = taken.map(({ name }) => name);
  const failed = first.failed.filter(({ error }) => !isError(error, "name_taken"));
  let found: Map<string, ExistingItem>;
  try {
    found = await drive.find(folderId, [...names, numberedPrefix(names[0])]);
  } catch (error) {
    return { done: first.done, failed: [...failed, ...taken.map((entry) => ({ entry, error }))] };
  }
  const existing = (name: string) => found.get(normalizeName(name)) ?? { id: "", isFolder: false, version: 0 };
  const combinable = new Set(taken.filter((entry) => canCombine(entry, existing(entry.name))));
  const folders = [...combinable].filter(({ isFolder }) => isFolder);
  const choice = await askAboutConflicts({
    taken: new Map(names.map((name) => [name, existing(name)])),
    freeName: freeName(names[0], [names[0], ...found.keys()]),
    all: entries.length,
    button,
    choices,
    mergesFolders: folders.length > 0,
  });
  if (!choice || choice === "skip") return { done: first.done, failed };
  const targets = new Map(choice === "version" ? folders.map((entry) => [entry, existing(entry.name)]) : []);
  const merged = await mergeFolders(targets);
  if (!merged) return { done: first.done, failed };
  const second = await runForEach(
    taken.filter((entry) => !targets.has(entry)),
    (entry) =>
      choice === "version" && combinable.has(entry)
        ? put(entry, "", existing(entry.name).version)
        : putNumbered(entry.name, (newName) => put(entry, newName)),
  );
  return {
    done: [...first.done, ...merged.done, ...second.done],
    failed: [...failed, ...merged.failed, ...second.failed],
  };
}
