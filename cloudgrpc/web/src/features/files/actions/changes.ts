/** File actions: create a folder, rename, mark as a favourite and delete. */
import { call } from "../../../lib/api.ts";
import { plural, t } from "../../../lib/language.ts";
import { go } from "../../../lib/router.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { hide, refresh, rewrite } from "../browse/listing.ts";
import { NOTHING, selection } from "../browse/selection.ts";
import { currentDestination } from "../destination.ts";
import { confirmEnding } from "../dialogs/ending.tsx";
import { askForName } from "../dialogs/name.tsx";
import { drive } from "../drive.ts";
import { type Entry, withMotions } from "../entries.ts";
import { forEach, type Outcome, report } from "./each.ts";

/** Ask for a name, then create a folder inside the current folder. */
export async function newFolder(): Promise<void> {
  const { folderId, path, refusal } = currentDestination();
  if (refusal) return toast(refusal);
  const id = await askForName({
    title: t("New folder"),
    button: t("Create"),
    use: (name) => drive.create(folderId, name),
  });
  if (!id) return;
  go(path);
  await refresh();
  (document.activeElement as HTMLElement | null)?.blur(); // Let the list take focus.
  selection.value = { ...NOTHING, current: id };
}

/** Rename a file or folder, along with its Live Photo video if it has one. Raises: ApiError. */
export async function rename(entry: Entry, typed: string): Promise<void> {
  const name = await confirmEnding(entry, typed);
  if (name === undefined || name === entry.name) return;
  const renameTo = ({ id }: Entry, newName: string) => call("FileService/RenameFile", { fileId: id, newName });
  await renameTo(entry, name);
  const stem = name.replace(/\.[^.]*$/, "");
  const videos = await forEach(entry.motions ?? [], (one) => renameTo(one, one.name.replace(/.*(?=\.)/s, () => stem)));
  const outcome = { ...videos, done: [entry, ...videos.done] };
  await report(outcome, t("Renamed to “{name}”.", { name }), (one) => renameTo(one, one.name));
}

export async function markFavourites(entries: Entry[], isFavourite: boolean): Promise<void> {
  const mark = (marked: Entry[], isFavourite: boolean) => {
    const ids = new Set(marked.map(({ id }) => id));
    rewrite((known) => known.map((entry) => ids.has(entry.id) ? { ...entry, isFavourite } : entry));
  };
  const changed = entries.filter((entry) => entry.isFavourite !== isFavourite);
  mark(changed, isFavourite);
  const outcome = await forEach(changed, ({ id }) => call("FileService/SetFavourite", { fileId: id, isFavourite }));
  mark(outcome.failed.map(({ entry }) => entry), !isFavourite);
  await report(outcome, "");
}

export async function remove(entries: Entry[]): Promise<void> {
  const outcome = await forEach(withMotions(entries), ({ id }) => call("FileService/DeleteFile", { fileId: id }));
  hide(outcome.done);
  await reportTrashed(outcome);
}

/** Show a toast saying what was moved to the trash, with an Undo button. */
export async function reportTrashed(outcome: Outcome): Promise<void> {
  const { done } = outcome;
  const words = done.length === 1
    ? t("“{name}” moved to trash.", { name: done[0].name })
    : t(plural("{n} item moved to trash.", "{n} items moved to trash."), { n: done.length });
  await report(outcome, words, ({ id }) => call("HistoryService/RestoreFile", { fileId: id, makeRoom: true }));
}
