/** Fetch the largest files, largest videos or duplicates, one page at a time. */
import { call } from "../../lib/api.ts";
import type { DeletableFile } from "../../lib/rpc_types.ts";
import { type Entry, fromFoundEntry } from "../files/index.ts";

/** The last segment of each list's URL. */
export type ListName = "largest" | "videos" | "copies";

/** A file, with details of what deleting it would affect. */
export interface CleanupFile extends Entry {
  freedBytes: number;
  olderVersionCount: number;
  hasLink: boolean;
  hasShare: boolean;
  isInAlbum: boolean;
  isDeletableByOthers: boolean;
  /** The number of files and folders in the parent folder. Only set for duplicates. */
  folderEntryCount: number;
  /** Whether deleting this copy would also lose a link, a share or previous versions. */
  isInUse: boolean;
}

export interface FileGroups {
  /** Groups of files with identical content. In the lists of largest files, each file is in its own group. */
  groups: CleanupFile[][];
  /** Empty after the last page. */
  nextPageToken: string;
}

export const NO_GROUPS: FileGroups = { groups: [], nextPageToken: "" };

// The server compares only a few hundred files per page, and returns an empty page if none are duplicates. After this
// many empty pages, let the user decide whether to use more data.
const MAX_EMPTY_PAGES = 20;

/** Fetch the next non-empty page, and return the known groups followed by the new ones. */
export async function loadNextPage(list: ListName, known: FileGroups): Promise<FileGroups> {
  let page = await fetchPage(list, known.nextPageToken);
  for (let count = 1; !page.groups.length && page.nextPageToken && count < MAX_EMPTY_PAGES; count++) {
    page = await fetchPage(list, page.nextPageToken);
  }
  // A file added since the last request can push an already listed file onto this page.
  const knownIds = new Set(known.groups.flat().map(({ id }) => id));
  const added = page.groups.filter((group) => !group.some(({ id }) => knownIds.has(id)));
  return { groups: [...known.groups, ...added], nextPageToken: page.nextPageToken };
}

/** Return the known groups followed by all the others. */
export async function loadAllPages(list: ListName, known: FileGroups): Promise<FileGroups> {
  let read = known;
  while (read.nextPageToken) read = await loadNextPage(list, read);
  return read;
}

async function fetchPage(list: ListName, pageToken: string): Promise<FileGroups> {
  if (list === "copies") {
    const { groups = [], nextPageToken = "" } = await call("StorageService/ListDuplicates", { pageToken });
    return { groups: groups.map(({ files = [] }) => files.map(toCleanupFile)), nextPageToken };
  }
  const onlyVideos = list === "videos";
  const { files = [], nextPageToken = "" } = await call("StorageService/ListLargestFiles", { onlyVideos, pageToken });
  return { groups: files.map((file) => [toCleanupFile(file)]), nextPageToken };
}

function toCleanupFile(listed: DeletableFile): CleanupFile {
  const { olderVersions = 0, hasLink = false, isShared = false, isInAlbum = false } = listed;
  const entry = fromFoundEntry(listed);
  return {
    ...entry,
    freedBytes: Number(listed.freedBytes ?? 0),
    olderVersionCount: olderVersions,
    hasLink,
    hasShare: isShared,
    isInAlbum,
    isDeletableByOthers: listed.isDeletableByOthers ?? false,
    folderEntryCount: listed.folderEntryCount ?? 0,
    isInUse: hasLink || !!listed.isNeededByMembers || olderVersions > 0,
  };
}
