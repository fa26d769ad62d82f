/** Choose which duplicates to delete, always keeping one file in each group. */

/** The file fields that these functions need. */
export interface Copy {
  id: string;
  /** Whether deleting the file would also lose a link, a share or previous versions. */
  isInUse: boolean;
}

/**
 * Return the copy to keep: the first unselected one.
 *
 * If all copies are selected, as can happen after a reload, keep the first.
 */
export function getCopyToKeep<T extends Copy>(group: T[], picked: ReadonlySet<string>): T {
  return group.find(({ id }) => !picked.has(id)) ?? group[0];
}

/** Return the copies to delete: all the selected ones, except the copy to keep. */
export function getCopiesToDelete<T extends Copy>(group: T[], picked: ReadonlySet<string>): T[] {
  const kept = getCopyToKeep(group, picked);
  return group.filter((copy) => copy !== kept && picked.has(copy.id));
}

/** Return the copies that can be deleted without losing anything. The server lists the best copy to keep first. */
export function getExtraCopies<T extends Copy>(group: T[]): T[] {
  return group.slice(1).filter(({ isInUse }) => !isInUse);
}

interface FileInFolder {
  parentId: string;
  folderEntryCount: number;
  motions?: unknown[] | undefined;
}

/** Return one deleted file for each folder that the deletion would leave empty. */
export function findLastInFolders<T extends FileInFolder>(deleted: T[]): T[] {
  const counts = new Map<string, number>();
  return deleted.filter(({ parentId, folderEntryCount, motions = [] }) => {
    const count = (counts.get(parentId) ?? 0) + 1 + motions.length;
    counts.set(parentId, count);
    return count === folderEntryCount;
  });
}
