/**
 * Recreates an export's albums in the drive. Running it again only adds what's missing.
 *
 * An album from an earlier import is recognised by its photos, because it may have been renamed or shared by link since
 * then.
 */
import { call, paginate } from "../../../lib/api.ts";
import { normalizeName, numberedPrefix } from "../../../lib/free_names.ts";
import type { AlbumInfo } from "../../../lib/rpc_types.ts";
import { allAlbums, changeMembers } from "../../links/later.ts";
import { reserveName, withRetries } from "../../transfers/index.ts";

// The fraction of photos that two albums with different names must have in common to count as the same album, renamed.
const MIN_RENAMED_OVERLAP = 0.75;

export interface AlbumFiles {
  title: string;
  fileIds: string[];
}

export interface AlbumFailure {
  title: string;
  /**
   * The error that stopped the album from being filled. If unset, the album was skipped because it has a public link,
   * whose visitors would see the new photos.
   */
  error?: unknown;
}

/** The album state for a single import. */
interface Run {
  titles: Set<string>;
  /** The IDs of albums already matched. Each album in the drive can match only one album in the export. */
  usedIds: Set<string>;
  membersByAlbum: Map<string, Set<string>>;
}

/** Create or update the albums, and return the ones that couldn't be completed. */
export async function importAlbums(albums: AlbumFiles[]): Promise<AlbumFailure[]> {
  const failures: AlbumFailure[] = [];
  const titles = new Set(albums.map(({ title }) => normalizeName(title)));
  const run: Run = { titles, usedIds: new Set(), membersByAlbum: new Map() };
  for (const album of albums) {
    try {
      const isComplete = await withRetries(() => fillAlbum(album, run));
      if (!isComplete) failures.push({ title: album.title });
    } catch (error) {
      failures.push({ title: album.title, error });
    }
  }
  return failures;
}

/** Add the files to their album unless it has a link, and return whether it now contains them all. */
async function fillAlbum(wanted: AlbumFiles, run: Run): Promise<boolean> {
  // List the albums on every attempt, because an earlier attempt may have created one but lost the response.
  const existing = await allAlbums();
  const album = await findImportedAlbum(wanted, existing, run) ?? await getOrCreateAlbum(wanted.title, existing, run);
  const { albumId = "", hasLink } = album;
  if (!hasLink) await changeMembers(albumId, "addedIds", wanted.fileIds);
  run.usedIds.add(albumId);
  return !hasLink || await countInAlbum(albumId, wanted.fileIds, run) === wanted.fileIds.length;
}

async function findImportedAlbum(wanted: AlbumFiles, existing: AlbumInfo[], run: Run): Promise<AlbumInfo | undefined> {
  const { fileIds } = wanted;
  const title = normalizeName(wanted.title);
  const unused = existing.filter(({ albumId = "" }) => !run.usedIds.has(albumId));
  const namesakes = unused.filter((album) =>
    comparableName(album) === title || comparableName(album).startsWith(numberedPrefix(title))
  );
  for (const album of namesakes) {
    if (await countInAlbum(album.albumId ?? "", fileIds, run) >= fileIds.length / 2) return album;
  }
  for (const album of unused.filter((one) => !run.titles.has(comparableName(one)))) {
    const { albumId = "", fileCount = 0 } = album;
    const neededCount = MIN_RENAMED_OVERLAP * Math.max(fileCount, fileIds.length);
    // Comparing sizes rules out most albums without having to fetch their contents.
    if (Math.min(fileCount, fileIds.length) < neededCount) continue;
    if (await countInAlbum(albumId, fileIds, run) >= neededCount) return album;
  }
}

/** Find or create the album with this title. Add a number if that album has a link or is already matched. */
async function getOrCreateAlbum(title: string, existing: AlbumInfo[], run: Run): Promise<AlbumInfo> {
  const taken = existing.filter(({ albumId = "", hasLink }) => hasLink || run.usedIds.has(albumId));
  const name = reserveName(title, new Set(taken.map(comparableName)));
  const album = existing.find((one) => comparableName(one) === normalizeName(name));
  return album ?? (await call("SharingService/CreateAlbum", { name })).album ?? {};
}

async function countInAlbum(albumId: string, fileIds: string[], { membersByAlbum }: Run): Promise<number> {
  const members = membersByAlbum.get(albumId) ?? await readMembers(albumId);
  membersByAlbum.set(albumId, members);
  return fileIds.filter((id) => members.has(id)).length;
}

async function readMembers(albumId: string): Promise<Set<string>> {
  const members = new Set<string>();
  for await (
    const { found = [] } of paginate((pageToken) => call("SharingService/OpenAlbum", { albumId, pageToken }))
  ) {
    for (const { file } of found) members.add(file?.fileId ?? "");
  }
  return members;
}

function comparableName({ name = "" }: AlbumInfo): string {
  return normalizeName(name);
}
