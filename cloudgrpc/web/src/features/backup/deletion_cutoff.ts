/**
 * Work out the last day up to which the user can safely delete files from their phone.
 *
 * Users delete by the dates shown in their gallery app, which a web page can't query. So each file is assigned the
 * earliest day that any gallery could show for it, and the safe period ends before the first file that isn't safe.
 */

export interface ScannedFile {
  /** The file's path, starting with the name of the scanned folder. */
  path: string;
  /** The file's fingerprint. Two files with the same fingerprint are one file, found in two of the scanned folders. */
  mark: string;
  /** The earliest time that any gallery could show for the file. */
  earliestMs: number;
  /**
   * The time that the user would expect the file to have. The file is only listed as deletable if this time is within
   * the safe period.
   */
  likelyMs: number;
  /** Whether the file is in the drive and would survive the loss of the server. */
  isSafe: boolean;
}

export interface Verdict<Judged> {
  /** The last day whose files can be deleted, or undefined if nothing can be. */
  lastSafeDay: Date | undefined;
  /** The safe files up to that day, newest first. */
  deletable: Judged[];
  /** The gallery's album names for the folders with deletable files. The verdict doesn't cover any other album. */
  albums: string[];
  /** The unsafe files that the user wants to keep, oldest first. */
  toKeep: Judged[];
  /** The unsafe files that the user doesn't want. They don't shorten the safe period. */
  unwanted: Judged[];
}

const DAY_IN_NAME = /(?:^|\D)(20\d\d)-?(0[1-9]|1[0-2])-?(0[1-9]|[12]\d|3[01])/;

// The largest UTC offset of any time zone. Needed because photo metadata stores the camera's local time.
const MAX_UTC_OFFSET_MS = 14 * 3600_000;

export type FileDates = Pick<ScannedFile, "earliestMs" | "likelyMs">;

/**
 * Estimate a file's dates from its modification time, name and metadata.
 *
 * `clockMs` is the camera's local time from the metadata, expressed as if it were UTC.
 */
export function estimateDates(name: string, modifiedMs: number, clockMs = Infinity): FileDates {
  const [, year, month, day] = DAY_IN_NAME.exec(name) ?? [];
  const namedMs = year ? new Date(+year, +month - 1, +day).getTime() : Infinity;
  const localMs = clockMs + new Date(clockMs).getTimezoneOffset() * 60_000;
  const stated = [namedMs, localMs].filter(Number.isFinite);
  return {
    earliestMs: Math.min(modifiedMs, namedMs, clockMs - MAX_UTC_OFFSET_MS),
    likelyMs: stated.length ? Math.max(...stated) : modifiedMs,
  };
}

/**
 * Work out which files can be deleted from the folders that were scanned at `readAt`.
 *
 * The day of the scan is never safe, because more photos may be taken later that day.
 */
export function computeVerdict<Judged extends ScannedFile>(
  files: Judged[],
  readAt: number,
  unwantedMarks: ReadonlySet<string>,
): Verdict<Judged> {
  const oldestFirst = [...files].sort((one, other) => one.earliestMs - other.earliestMs);
  const unsafe = oldestFirst.filter(({ isSafe }) => !isSafe);
  const toKeep = unsafe.filter(({ mark }) => !unwantedMarks.has(mark));
  const unwanted = unsafe.filter(({ mark }) => unwantedMarks.has(mark));

  const firstDoubtMs = Math.min(readAt, toKeep[0]?.earliestMs ?? Infinity);
  const midnightMs = new Date(firstDoubtMs).setHours(0, 0, 0, 0);
  const covered = oldestFirst.filter(({ isSafe, likelyMs }) => isSafe && likelyMs < midnightMs);
  const deletable = [...new Map(covered.map((file) => [file.mark, file])).values()].reverse();
  const albums = [...new Set(covered.map(({ path }) => getAlbumName(path)))].sort();
  const lastSafeDay = covered.length ? new Date(midnightMs - 1) : undefined;
  return { lastSafeDay, deletable, albums, toKeep, unwanted };
}

/** Return a file's album name. Android galleries name albums after the file's immediate parent folder. */
function getAlbumName(path: string): string {
  return path.split("/").at(-2) ?? "";
}
