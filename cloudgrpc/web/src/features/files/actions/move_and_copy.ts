/** Ask for a destination folder, then move or copy files to it. */
import { call } from "../../../lib/api.ts";
import { plural, t } from "../../../lib/language.ts";
import { askForFolder } from "../dialogs/folders.tsx";
import type { Entry } from "../entries.ts";
import { reportOutcome, runForEach } from "./bulk_operations.ts";
import { confirmPlacing, moveTo, type PutEntry, putInFolder } from "./file_placement.ts";
import { putNumbered } from "./numbering.ts";

export async function move(entries: Entry[]): Promise<void> {
  const folder = await askForFolder(
    t(plural("Move {n} item", "Move {n} items"), { n: entries.length }),
    t("Move here"),
    entries,
    { isMove: true },
  );
  if (folder) await moveTo(entries, folder);
}

export async function copy(entries: Entry[]): Promise<void> {
  const folder = await askForFolder(
    t(plural("Copy {n} item", "Copy {n} items"), { n: entries.length }),
    t("Copy here"),
    entries,
  );
  if (!folder || !await confirmPlacing("copy", entries, folder)) return;
  const put: PutEntry = ({ id }, newName, expectedVersion) =>
    call("FileService/CopyFile", {
      fileId: id,
      targetFolderId: folder.id,
      newName,
      replace: expectedVersion !== undefined,
      expectedVersion,
    });
  const outcome = entries.every(({ parentId }) => parentId === folder.id)
    ? await runForEach(entries, (entry) => putNumbered(entry.name, (newName) => put(entry, newName)))
    : await putInFolder(entries, folder.id, put, t("Copy"), ["both", "version", "skip"]);
  await reportOutcome(
    outcome,
    t(plural("{n} item copied to “{folder}”.", "{n} items copied to “{folder}”."), {
      n: outcome.done.length,
      folder: folder.name,
    }),
  );
}
