/** Copy folders onto their namesakes. New items are added, and files with the same name get a new version. */
import { call } from "../../../lib/api.ts";
import { numberedName } from "../../../lib/free_names.ts";
import { t } from "../../../lib/language.ts";
import { confirmAccessChange } from "../audience/access_change.tsx";
import { askAboutConflicts, type ConflictChoice, isByOtherUser } from "../dialogs/name_conflicts.tsx";
import { drive, type ExistingItem } from "../drive.ts";
import type { Entry } from "../entries.ts";
import { type BulkOutcome, runForEach } from "./bulk_operations.ts";
import { putNumbered } from "./numbering.ts";

type Item = Pick<ExistingItem, "id" | "isFolder" | "isHidden">;

/** Two folders to merge. */
interface Merge {
  /** The selected folder that this is part of. */
  top: Entry;
  path: string;
  sourceId: string;
  target: ExistingItem;
  /** The ID of the innermost merged folder that has its own members or links, or "" if there's none. */
  sharedId: string;
}

/** One file or folder to copy into a merged folder. */
interface Copy {
  id: string;
  name: string;
  into: Merge;
  /** The file that would get a new version. If the name is taken by anything else, the copy is numbered. */
  replaced?: ExistingItem;
}

/** Return whether `source` can be a new version of `existing`, or be merged into it. */
export function canCombine(source: Item, existing: Item): boolean {
  // Merging a hidden folder into a visible one would show its photos in Photos.
  const wouldUnhide = source.isFolder && source.isHidden && !existing.isHidden;
  return source.id !== existing.id && source.isFolder === existing.isFolder && !wouldUnhide;
}

/** Merge each folder into the existing one. Return undefined if the user cancels, in which case nothing has changed. */
export async function mergeFolders(targets: Map<Entry, ExistingItem>): Promise<BulkOutcome | undefined> {
  const tops = [...targets.keys()];
  let copies: Copy[];
  try {
    copies = await planCopies(targets);
  } catch (error) {
    return { done: [], failed: tops.map((entry) => ({ entry, error })) };
  }
  const choice = await confirmReaders(copies) && await confirmReplacing(copies);
  if (!choice) return undefined;
  const wanted = copies.filter(({ replaced }) => !replaced || choice !== "skip");
  const { failed } = await runForEach(wanted, (copy) => {
    const request = { fileId: copy.id, targetFolderId: copy.into.target.id };
    return copy.replaced && choice === "version"
      ? call("FileService/CopyFile", { ...request, replace: true, expectedVersion: copy.replaced.version })
      : putNumbered(copy.name, (newName) => call("FileService/CopyFile", { ...request, newName }), { first: 1 });
  });
  const errors = new Map(failed.map(({ entry, error }) => [entry.into.top, error]));
  return {
    done: tops.filter((top) => !errors.has(top)),
    failed: [...errors].map(([entry, error]) => ({ entry, error })),
  };
}

/** Compare the folders one level at a time. Identical files are left out, so a merge that failed can be repeated. */
async function planCopies(targets: Map<Entry, ExistingItem>): Promise<Copy[]> {
  const getSharedId = ({ id, marks }: ExistingItem) => marks?.length ? id : "";
  const copies: Copy[] = [];
  const sourceIds = new Set([...targets.keys()].map(({ id }) => id));
  let level: Merge[] = [...targets].map(([top, target]) => (
    { top, path: top.name, sourceId: top.id, target, sharedId: getSharedId(target) }
  ));
  while (level.length) {
    const below: Merge[] = [];
    const { failed } = await runForEach(level, async (into) => {
      const [items, namesakes] = await Promise.all([into.sourceId, into.target.id].map((id) => drive.find(id, [""])));
      for (const [key, item] of items) {
        const { id, name = key } = item;
        const existing = namesakes.get(key);
        // A folder can be inside its own namesake, and must not be changed while it's being copied.
        if (!existing || !canCombine(item, existing) || sourceIds.has(existing.id)) copies.push({ id, name, into });
        else if (item.isFolder) {
          const sharedId = getSharedId(existing) || into.sharedId;
          below.push({ top: into.top, path: `${into.path}/${name}`, sourceId: id, target: existing, sharedId });
        } else if (!item.checksum || item.checksum !== existing.checksum || existing.isUnreadable) {
          copies.push({ id, name, into, replaced: existing });
        }
      }
    });
    if (failed.length) throw failed[0].error;
    level = below;
  }
  return copies;
}

/** Ask about the merged folders' own members and links. The caller has only asked about the folder above them. */
async function confirmReaders(copies: Copy[]): Promise<boolean> {
  for (const targetFolderId of new Set(copies.map(({ into }) => into.sharedId).filter(Boolean))) {
    const ids = copies.filter(({ into }) => into.sharedId === targetFolderId).map(({ id }) => id);
    if (!await confirmAccessChange("copy", ids, { targetFolderId })) return false;
  }
  return true;
}

/** Ask again only if there's something that the first question couldn't show: other people's work, or a shared file. */
function confirmReplacing(copies: Copy[]): Promise<ConflictChoice | undefined> {
  const clashing = copies.filter(({ replaced }) => replaced);
  if (!clashing.some(({ replaced }) => isByOtherUser(replaced!) || replaced!.marks?.length)) {
    return Promise.resolve("version");
  }
  return askAboutConflicts({
    taken: new Map(clashing.map(({ into, name, replaced }) => [`${into.path}/${name}`, replaced!])),
    freeName: numberedName(clashing[0].name, 2),
    all: copies.length,
    button: t("Copy"),
  });
}
