/** Read dropped or pasted files and folders, recursively. */
import { joinPath, timestampedName } from "../names.ts";
import type { UploadItem } from "../upload.ts";

export interface DroppedFiles {
  items: UploadItem[];
  /** The paths of empty folders. */
  emptyFolders: string[];
  /** The names of entries that the browser isn't allowed to read. */
  unreadable: string[];
}

/** Return the dropped entries. This must be synchronous, because browsers clear the data after the event. */
export function getEntries({ items, files }: DataTransfer): (FileSystemEntry | File)[] {
  const entries = [...items].filter(({ kind }) => kind === "file").map((item) =>
    item.webkitGetAsEntry?.() ?? item.getAsFile()
  );
  return entries.length ? entries.filter((each) => each !== null) : [...files];
}

export async function collectFiles(entries: (FileSystemEntry | File)[]): Promise<DroppedFiles> {
  const found: DroppedFiles = { items: [], emptyFolders: [], unreadable: [] };
  const read = async (entry: FileSystemEntry, folder: string): Promise<void> => {
    const path = joinPath(folder, entry.name);
    try {
      if (entry.isFile) {
        const renew = () => getFile(entry as FileSystemFileEntry);
        found.items.push({ file: await renew(), path, renew });
        return;
      }
      const children = await listChildren(entry as FileSystemDirectoryEntry);
      if (!children.length) found.emptyFolders.push(path);
      for (const child of children) await read(child, path);
    } catch {
      found.unreadable.push(entry.name);
    }
  };
  for (const each of entries) {
    if (each instanceof File) {
      found.items.push({ file: each, path: timestampedName(each.name, new Date(each.lastModified)) });
    } else await read(each, "");
  }
  return found;
}

function getFile(entry: FileSystemFileEntry): Promise<File> {
  return new Promise((resolve, reject) => entry.file(resolve, reject));
}

async function listChildren(folder: FileSystemDirectoryEntry): Promise<FileSystemEntry[]> {
  const reader = folder.createReader();
  const all: FileSystemEntry[] = [];
  while (true) { // browsers may return only 100 entries at a time
    const some = await new Promise<FileSystemEntry[]>((resolve, reject) => reader.readEntries(resolve, reject));
    if (!some.length) return all;
    all.push(...some);
  }
}
