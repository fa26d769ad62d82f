/** Runs a backup: feeds the upload queue, tracks progress and resumes after a restart. */
import { effect, signal, untracked } from "@preact/signals";
import { errorText } from "../../lib/errors.ts";
import { isPhoto } from "../../lib/kinds.ts";
import { plural, t } from "../../lib/language.ts";
import { UNFINISHED_BACKUP } from "../../lib/offline.ts";
import { requestPersistentStorage } from "../../lib/unsaved_work.ts";
import { address } from "../../lib/router.ts";
import { toast } from "../../ui/dialogs.tsx";
import { addFilesWithRules, getUploads, pause, processQueue, resume, type Upload } from "../transfers/index.ts";
import { connection, recordDataUsage } from "./allowance.ts";
import { backupSettings } from "./preferences.ts";
import { countNewPhotos, rescanFolder } from "./folder.ts";
import { deleteStoredItems, type Item, loadStoredItems, storeNextItems } from "./staged_files.ts";
import { hideNoMediaFolders, hidePendingParents } from "./no_media.ts";
import { notBackedUpCount } from "./backup_status.ts";
import { loadRemembered, markBackedUp } from "./saved_state.ts";
import { backupRules } from "./rules.ts";
import { compareForBackup, listBlankedPaths, type Photo, type State } from "./missing_files.ts";

export const FOLDER = "Photos";
const RECHECK_INTERVAL_MS = 60_000;

export interface Tally {
  /**
   * The number of files that were already in the drive. The field's name matches the tallies that browsers have already
   * stored.
   */
  safe: number;
  added: number;
  /** The number of files still to be uploaded. */
  left: number;
  /** The number of files that were interrupted by a restart or removed from the queue by the user. */
  missed: number;
  /** Whether any remaining or missed files are in a folder that the page can reopen. */
  isInFolder?: boolean;
  /** The remembered folders that count as backed up once no files are left or missed. */
  folderKeys?: string[] | undefined;
  isPaused?: boolean;
}

const EMPTY_TALLY: Tally = { safe: 0, added: 0, left: 0, missed: 0 };

export const tally = signal<Tally | undefined>(undefined);
/** The selected files that were skipped even though their originals aren't in the drive. */
export const skippedFiles = signal<Photo[]>([]);
/** The files in this backup whose location Android has hidden. */
export const blankedPaths = signal<string[]>([]);

const unfinished = new Set<Item>();
const queued = new Map<Upload["batch"], Map<string, Photo>>(); // inner maps are keyed by mark
let takeoverPromise: Promise<void> | undefined;

export function formatSummary({ safe, added }: Tally): string {
  const sentences = [
    safe && t(plural("{n} item was already in your drive.", "{n} items were already in your drive."), { n: safe }),
    t(plural("{n} added.", "{n} added."), { n: added }),
  ];
  return sentences.filter(Boolean).join(" ");
}

function isInDrive({ state }: Photo): boolean {
  return state === "safe" || state === "smaller";
}

/** Upload the photos that are in one of `states`. `folderKeys` lists the folders they cover in full. */
export function backUp(photos: Photo[], states: State[], folderKeys: string[]): void {
  startBackup(folderKeys);
  enqueue(photos, states);
}

/** Upload the items that are missing from the drive, as soon as the server can be reached. */
export async function backUpLater(items: Item[], folderKeys: string[]): Promise<void> {
  startBackup(folderKeys);
  await compareAndUpload(items);
}

export function listBackupUploads(): Upload[] {
  return getUploads().filter(({ batch }) => queued.has(batch));
}

/** Pause or resume the backup. A pause persists across restarts. */
export function setPaused(isPaused: boolean): void {
  (isPaused ? pause : resume)(listBackupUploads());
  updateTally({});
}

/** Resume the backup from an earlier visit. Only one tab runs it, and another takes over if that tab closes. */
export function resumeBackup(): void {
  takeoverPromise ??= new Promise<void>((resolve) => {
    if (!navigator.locks) return resolve();
    navigator.locks.request("backup", () => new Promise(() => resolve()));
  }).then(takeOver);
  updateReminderCount();
}

/** Update the count in the new photos reminder. Once a backup has started, its tally sets the count instead. */
export async function updateReminderCount(): Promise<void> {
  if (localStorage.getItem(UNFINISHED_BACKUP)) return;
  const newCount = await countNewPhotos();
  if (!tally.value) notBackedUpCount.value = newCount;
}

async function takeOver(): Promise<void> {
  const earlier: Tally | null = JSON.parse(localStorage.getItem(UNFINISHED_BACKUP) ?? "null");
  const kept = await loadStoredItems();
  const own = new Set([...unfinished].map(({ key }) => key));
  const items = kept.filter(({ key, isConfirmed }) => isConfirmed && !own.has(key));
  if (earlier && !tally.value) {
    const again = earlier.isInFolder ? await listConfirmedItems(earlier.folderKeys) : [];
    if (tally.value) return; // the user has started another backup in the meantime
    // If the folders could be read again, all their files will be compared and counted again, so reset the tally.
    // Otherwise, remaining files that have no stored copy count as missed.
    tally.value = again.length
      ? { ...EMPTY_TALLY, folderKeys: earlier.folderKeys }
      : { ...earlier, left: 0, missed: earlier.missed + Math.max(0, earlier.left - items.length) };
    const paths = new Set(items.map(({ path }) => path));
    items.push(...again.filter(({ path }) => !paths.has(path)));
  } else if (!items.length) return;
  await compareAndUpload(items);
  if (earlier?.isPaused) setPaused(true);
}

/**
 * Return the files in these remembered folders, except those added after the user confirmed the backup.
 *
 * If any folder can't be read, return no files, so that the interrupted backup isn't mistaken for a complete one.
 */
async function listConfirmedItems(folderKeys: string[] | undefined): Promise<Item[]> {
  const folders = (await loadRemembered()).filter(({ key }) => folderKeys?.includes(key) ?? true);
  let items: Item[] = [];
  for (const folder of folders) {
    const read = await rescanFolder(folder);
    if (!read) return [];
    const confirmed = new Set(folder.paths);
    items = items.concat(read.items.filter(({ path, aside }) => aside || confirmed.has(path)));
  }
  return items;
}

/** Reset the tally, unless a backup is already running. */
function startBackup(folderKeys: string[]): void {
  const running = unfinished.size && tally.value ? tally.value : EMPTY_TALLY;
  // The folders in `folderKeys` are marked as backed up once no files are left or missed. `missed` is reset below, so
  // drop the earlier folders if they might contain missed files.
  const earlierKeys = running.missed ? [] : running.folderKeys ?? [];
  tally.value = { ...running, missed: 0, folderKeys: [...earlierKeys, ...folderKeys] };
  if (!unfinished.size) blankedPaths.value = [];
  notBackedUpCount.value = 0;
  requestPersistentStorage();
  resumeBackup();
}

async function compareAndUpload(items: Item[]): Promise<void> {
  for (const item of items) unfinished.add(item);
  updateTally({});
  if (!items.length) return;
  storeNextItems(unfinished);
  const photos = await compareForBackup(items).catch((error) => void toast(errorText(error)));
  for (const item of items) unfinished.delete(item);
  if (photos) enqueue(photos, ["absent"]);
  else updateTally({ missed: items.length });
}

function enqueue(photos: Photo[], states: State[]): void {
  const marks = new Set([...queued.values()].flatMap((batch) => [...batch.keys()]));
  const wanted = photos.filter(({ state, mark }) => states.includes(state) && !marks.has(mark));
  const fresh = new Map(wanted.map((photo) => [photo.mark, photo]));
  deleteStoredItems(photos.filter((photo) => fresh.get(photo.mark) !== photo).map(({ item }) => item));
  for (const { item } of fresh.values()) unfinished.add(item);
  if (fresh.size) {
    queued.set(addFilesWithRules([...fresh.values()].map(toUpload), { ...backupRules, end: handleUploadEnd }), fresh);
  }
  blankedPaths.value = [...blankedPaths.value, ...listBlankedPaths([...fresh.values()])];
  hideNoMediaFolders(photos.map(({ item }) => `${FOLDER}/${item.path}`));
  const paths = new Set(photos.map(({ item }) => item.path));
  skippedFiles.value = [
    ...skippedFiles.value.filter(({ item }) => !paths.has(item.path)),
    ...photos.filter(({ state }) => !states.includes(state) && !/^(safe|twin)$/.test(state)),
  ];
  updateTally({ safe: photos.filter((photo) => isInDrive(photo) && !states.includes(photo.state)).length });
  storeNextItems(unfinished);
}

export function toUpload(
  { item: { file, path }, mark, checksum, state }: Photo,
): Parameters<typeof addFilesWithRules>[0][number] {
  return {
    file,
    path: isPhoto(file) || path.includes("/") ? `${FOLDER}/${path}` : path,
    fingerprint: `backup-${mark}`,
    original: { mark, size: file.size, checksum },
    mayBeKnown: state === "deleted", // it may be in the trash
  };
}

function handleUploadEnd({ batch, original, path, state }: Upload): void {
  const photo = queued.get(batch)?.get(original?.mark ?? "");
  if (!photo) return;
  queued.get(batch)?.delete(photo.mark);
  unfinished.delete(photo.item);
  deleteStoredItems([photo.item]);
  storeNextItems(unfinished);
  if (state === "done") hidePendingParents(path);
  else skippedFiles.value = [...skippedFiles.value, { ...photo, state: "absent" }];
  updateTally(state === "done" ? { added: 1, safe: photo.twins.length } : { missed: 1 + photo.twins.length });
}

/** Add to the tally, and save it in case of a restart. */
function updateTally({ safe = 0, added = 0, missed = 0 }: Partial<Tally>): void {
  const before: Tally = tally.value ?? EMPTY_TALLY;
  const left = unfinished.size;
  const now: Tally = {
    safe: before.safe + safe,
    added: before.added + added,
    missed: before.missed + missed,
    left,
    folderKeys: before.folderKeys,
    isInFolder: (!!before.missed && before.isInFolder) || [...unfinished].some((item) => item.isInFolder),
    isPaused: listBackupUploads().some(({ state }) => state === "paused"),
  };
  tally.value = now;
  if (left || now.missed) localStorage.setItem(UNFINISHED_BACKUP, JSON.stringify(now));
  else localStorage.removeItem(UNFINISHED_BACKUP);
  const isComplete = !left && !now.missed && !missed;
  if (isComplete && (now.safe + now.added || now.folderKeys?.length)) markBackedUp(now.folderKeys ?? []);
  if (missed || now.missed) notBackedUpCount.value = now.missed;
  if (left || address.value.place === "backup") return;
  if (!now.missed) toast(formatSummary(now));
}

/** Dismiss the reminder about missed files. */
export function dismissMissed(): void {
  if (!tally.value) return;
  // Clear `folderKeys` first, or resetting `missed` would mark the folders that contain the missed files as backed up.
  tally.value = { ...tally.value, folderKeys: [] };
  updateTally({ missed: -tally.value.missed });
}

function recheckLimits(): void {
  if (!unfinished.size) return;
  recordDataUsage(0);
  processQueue();
}

connection?.addEventListener("change", recheckLimits);
setInterval(recheckLimits, RECHECK_INTERVAL_MS);
effect(() => void (backupSettings.value && untracked(recheckLimits)));
