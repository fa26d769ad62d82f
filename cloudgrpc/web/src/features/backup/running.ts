/** Runs a backup: feeds the upload queue, tracks progress and resumes after a restart. */
import { effect, signal, untracked } from "@preact/signals";
import { errorText } from "../../lib/errors.ts";
import { isPhoto } from "../../lib/kinds.ts";
import { plural, t } from "../../lib/language.ts";
import { UNFINISHED_BACKUP } from "../../lib/offline.ts";
import { address } from "../../lib/router.ts";
import { toast } from "../../ui/dialogs.tsx";
import { addRuled, listed, next, pause, resume, type Upload } from "../transfers/index.ts";
import { connection, spend } from "./allowance.ts";
import { choices } from "./choices.ts";
import { countNew, readAgain } from "./folder.ts";
import { type Item, keepFirst, keptItems, release } from "./kept.ts";
import { hideFoldersAbove, noteNoMedia } from "./no_media.ts";
import { unsent } from "./news.tsx";
import { noteBackedUp, recall } from "./remembered.ts";
import { rules } from "./rules.ts";
import { type Photo, type State, survey } from "./survey.ts";

export const FOLDER = "Photos";
const NEW_DAY_MS = 60_000;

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
  /**
   * The remembered folders that count as backed up once no files are left or missed. Absent in tallies stored by
   * version 0.4.0.
   */
  folderKeys?: string[] | undefined;
  isPaused?: boolean;
}

const NO_FILES: Tally = { safe: 0, added: 0, left: 0, missed: 0 };

export const tally = signal<Tally | undefined>(undefined);
/** The selected files that were skipped even though their originals aren't in the drive. */
export const leftOut = signal<Photo[]>([]);

const unfinished = new Set<Item>();
const queued = new Map<Upload["batch"], Map<string, Photo>>(); // inner maps are keyed by mark
let takenOver: Promise<void> | undefined;

export function closingSentence({ safe, added }: Tally): string {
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
  begin(folderKeys);
  enqueue(photos, states);
}

/** Upload the items that are missing from the drive, as soon as the server can be reached. */
export async function backUpLater(items: Item[], folderKeys: string[]): Promise<void> {
  begin(folderKeys);
  await surveyAndSend(items);
}

export function uploads(): Upload[] {
  return listed().filter(({ batch }) => queued.has(batch));
}

/** Pause or resume the backup. A pause persists across restarts. */
export function setPaused(isPaused: boolean): void {
  (isPaused ? pause : resume)(uploads());
  count({});
}

/** Resume the backup from an earlier visit. Only one tab runs it, and another takes over if that tab closes. */
export function resumeBackup(): void {
  takenOver ??= new Promise<void>((resolve) => {
    if (!navigator.locks) return resolve();
    navigator.locks.request("backup", () => new Promise(() => resolve()));
  }).then(takeOver);
  recountUnsent();
}

/** Update the count in the new photos reminder. Once a backup has started, its tally sets the count instead. */
export async function recountUnsent(): Promise<void> {
  if (localStorage.getItem(UNFINISHED_BACKUP)) return;
  const newCount = await countNew();
  if (!tally.value) unsent.value = newCount;
}

async function takeOver(): Promise<void> {
  const earlier: Tally | null = JSON.parse(localStorage.getItem(UNFINISHED_BACKUP) ?? "null");
  const kept = await keptItems();
  const own = new Set([...unfinished].map(({ key }) => key));
  const items = kept.filter(({ key, isConfirmed }) => isConfirmed && !own.has(key));
  if (earlier && !tally.value) {
    const again = earlier.isInFolder ? await confirmedInFolders(earlier.folderKeys) : [];
    if (tally.value) return; // the user has started another backup in the meantime
    // Comparing a whole folder recounts all its files, so reset the tally in that case.
    tally.value = again.length
      ? { ...NO_FILES, folderKeys: earlier.folderKeys }
      : { ...earlier, left: 0, missed: earlier.missed + Math.max(0, earlier.left - items.length) };
    const paths = new Set(items.map(({ path }) => path));
    items.push(...again.filter(({ path }) => !paths.has(path)));
  } else if (!items.length) return;
  await surveyAndSend(items);
  if (earlier?.isPaused) setPaused(true);
}

/**
 * Return the files in these remembered folders, except those added after the user confirmed the backup.
 *
 * If any folder can't be read, return no files, so that the interrupted backup isn't mistaken for a complete one.
 */
async function confirmedInFolders(folderKeys: string[] | undefined): Promise<Item[]> {
  const folders = (await recall()).filter(({ key }) => folderKeys?.includes(key) ?? true);
  let items: Item[] = [];
  for (const folder of folders) {
    const read = await readAgain(folder);
    if (!read) return [];
    const confirmed = new Set(folder.paths);
    items = items.concat(read.items.filter(({ path, aside }) => aside || confirmed.has(path)));
  }
  return items;
}

/** Reset the tally, unless a backup is already running. */
function begin(folderKeys: string[]): void {
  const running = unfinished.size && tally.value ? tally.value : NO_FILES;
  // The count of missed files is being reset, so the folders that might contain them must not be marked as complete.
  const earlierKeys = running.missed ? [] : running.folderKeys ?? [];
  tally.value = { ...running, missed: 0, folderKeys: [...earlierKeys, ...folderKeys] };
  unsent.value = 0;
  navigator.storage?.persist?.().catch(() => {});
  resumeBackup();
}

async function surveyAndSend(items: Item[]): Promise<void> {
  for (const item of items) unfinished.add(item);
  count({});
  if (!items.length) return;
  keepFirst(unfinished);
  const photos = await survey(items).catch((error) => void toast(errorText(error)));
  for (const item of items) unfinished.delete(item);
  if (photos) enqueue(photos, ["absent"]);
  else count({ missed: items.length });
}

function enqueue(photos: Photo[], states: State[]): void {
  const marks = new Set([...queued.values()].flatMap((batch) => [...batch.keys()]));
  const wanted = photos.filter(({ state, mark }) => states.includes(state) && !marks.has(mark));
  const fresh = new Map(wanted.map((photo) => [photo.mark, photo]));
  release(photos.filter((photo) => fresh.get(photo.mark) !== photo).map(({ item }) => item));
  for (const { item } of fresh.values()) unfinished.add(item);
  if (fresh.size) queued.set(addRuled([...fresh.values()].map(uploadOf), { ...rules, end }), fresh);
  noteNoMedia(photos.map(({ item }) => `${FOLDER}/${item.path}`));
  const paths = new Set(photos.map(({ item }) => item.path));
  leftOut.value = [
    ...leftOut.value.filter(({ item }) => !paths.has(item.path)),
    ...photos.filter(({ state }) => !states.includes(state) && !/^(safe|twin)$/.test(state)),
  ];
  count({ safe: photos.filter((photo) => isInDrive(photo) && !states.includes(photo.state)).length });
  keepFirst(unfinished);
}

export function uploadOf(
  { item: { file, path }, mark, checksum, state }: Photo,
): Parameters<typeof addRuled>[0][number] {
  return {
    file,
    path: isPhoto(file) || path.includes("/") ? `${FOLDER}/${path}` : path,
    fingerprint: `backup-${mark}`,
    original: { mark, size: file.size, checksum },
    mayBeKnown: state === "deleted", // it may be in the trash
  };
}

function end({ batch, original, path, state }: Upload): void {
  const photo = queued.get(batch)?.get(original?.mark ?? "");
  if (!photo) return;
  queued.get(batch)?.delete(photo.mark);
  unfinished.delete(photo.item);
  release([photo.item]);
  keepFirst(unfinished);
  if (state === "done") hideFoldersAbove(path);
  else leftOut.value = [...leftOut.value, { ...photo, state: "absent" }];
  count(state === "done" ? { added: 1, safe: photo.twins.length } : { missed: 1 + photo.twins.length });
}

/** Add to the tally, and save it in case of a restart. */
function count({ safe = 0, added = 0, missed = 0 }: Partial<Tally>): void {
  const before: Tally = tally.value ?? NO_FILES;
  const left = unfinished.size;
  const now: Tally = {
    safe: before.safe + safe,
    added: before.added + added,
    missed: before.missed + missed,
    left,
    folderKeys: before.folderKeys,
    isInFolder: (!!before.missed && before.isInFolder) || [...unfinished].some((item) => item.isInFolder),
    isPaused: uploads().some(({ state }) => state === "paused"),
  };
  tally.value = now;
  if (left || now.missed) localStorage.setItem(UNFINISHED_BACKUP, JSON.stringify(now));
  else localStorage.removeItem(UNFINISHED_BACKUP);
  const isComplete = !left && !now.missed && !missed;
  if (isComplete && (now.safe + now.added || now.folderKeys?.length)) noteBackedUp(now.folderKeys ?? []);
  if (missed || now.missed) unsent.value = now.missed;
  if (left || address.value.place === "backup") return;
  if (!now.missed) toast(closingSentence(now));
}

/** Dismiss the reminder about missed files. */
export function dismissMissed(): void {
  if (!tally.value) return;
  // The folders that contain those files must stay marked as incomplete.
  tally.value = { ...tally.value, folderKeys: [] };
  count({ missed: -tally.value.missed });
}

function reconsider(): void {
  if (!unfinished.size) return;
  spend(0);
  next();
}

connection?.addEventListener("change", reconsider);
setInterval(reconsider, NEW_DAY_MS);
effect(() => void (choices.value && untracked(reconsider)));
