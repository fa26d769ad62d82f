/**
 * Gathers the data for "Free up my phone" by scanning every remembered folder and checking each file with the server.
 *
 * Nothing is reused from earlier visits, because photos may have been edited or received since then.
 */
import { isPhoto } from "../../lib/kinds.ts";
import { refreshStorage } from "../../lib/session.ts";
import { runInWorker, withRetries } from "../transfers/index.ts";
import { isLocationBlanked } from "./blanked_locations.tsx";
import { type FolderScan, rescanFolder } from "./folder.ts";
import { type Folder, loadRemembered } from "./saved_state.ts";
import { compareWithDrive, forEachConcurrently, MAX_CONCURRENT_READS, type State } from "./missing_files.ts";
import { estimateDates, type FileDates, type ScannedFile } from "./deletion_cutoff.ts";

// The gallery could show an unreadable file under any date. Dating it earlier than any possible date tag means that no
// day is reported as safe to delete.
const UNKNOWN_DATE: FileDates = { earliestMs: Date.UTC(1800, 0, 1), likelyMs: Date.UTC(1800, 0, 1) };

export interface CheckedFile extends ScannedFile {
  file: File;
  state: State;
  isLocationBlanked: boolean;
}

export interface Check {
  folders: Folder[];
  /**
   * The folders that couldn't be read. If there are any, no files are checked, because the gallery mixes photos from
   * different folders.
   */
  unread: Folder[];
  files: CheckedFile[];
  readAt: number;
  /** The gateway's codes for problems that an admin must fix before new files can become safe. */
  obstacles: string[];
}

/**
 * Scan the remembered folders and check whether each file is safely backed up.
 *
 * `chosenReads` contains the folders that the user has just picked again because they have no handle, by folder key.
 * `progress` receives the fraction of the work completed. Raises: ApiError, or the abort reason of `signal`.
 */
export async function checkPhone(
  chosenReads: ReadonlyMap<string, FolderScan>,
  progress: (share: number) => void,
  signal: AbortSignal,
): Promise<Check> {
  const folders = await loadRemembered();
  const reads: FolderScan[] = [];
  const unread: Folder[] = [];
  for (const folder of folders) {
    const read = chosenReads.get(folder.key) ?? await rescanFolder(folder);
    if (read) reads.push(read);
    else unread.push(folder);
  }
  const readAt = Math.min(Date.now(), ...reads.map(({ folder }) => folder.readAt));
  const items = unread.length ? [] : reads.flatMap((read) => read.items).filter(({ aside }) => aside !== "hidden");

  // Reading the tags is the first half of the work. Query the server last, so that its response is as fresh as
  // possible.
  const dates = new Map<File, FileDates>();
  const blanked = new Set<File>();
  await forEachConcurrently(items, MAX_CONCURRENT_READS, signal, async ({ file, isUnreadable }) => {
    dates.set(file, isUnreadable ? UNKNOWN_DATE : await readDates(file));
    if (await isLocationBlanked(file)) blanked.add(file);
    progress(dates.size / items.length / 2);
  });
  let obstacles: string[] = [];
  const photos = await compareWithDrive(items, {
    progress: (done) => progress((1 + done / items.length) / 2),
    signal,
    withDurability: true,
    onObstacles: (found) => obstacles = found,
  });
  await refreshStorage();

  const files = photos.map(({ item: { file, path }, state, mark, isDurable }) => {
    const fileDates = dates.get(file) ?? UNKNOWN_DATE;
    return { file, path, state, mark, ...fileDates, isSafe: !!isDurable, isLocationBlanked: blanked.has(file) };
  });
  return { folders, unread, files, readAt, obstacles };
}

async function readDates(file: File): Promise<FileDates> {
  const taggedMs = isPhoto(file) ? await withRetries(() => runInWorker("taggedDate", file)) : Infinity;
  return taggedMs === undefined ? UNKNOWN_DATE : estimateDates(file.name, file.lastModified, taggedMs);
}
