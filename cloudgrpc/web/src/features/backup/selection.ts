/** The files that the user has picked or shared, before they're uploaded. */
import { signal } from "@preact/signals";
import { isOnline } from "../../lib/api.ts";
import { formatList } from "../../lib/format.ts";
import { isPhoto } from "../../lib/kinds.ts";
import { t } from "../../lib/language.ts";
import { UNFINISHED_BACKUP } from "../../lib/offline.ts";
import { navigate } from "../../lib/router.ts";
import { toast } from "../../ui/dialogs.tsx";
import { openFilePicker } from "../transfers/index.ts";
import { chooseFolder, type FolderScan, requestPermission, rescanFolder, sortNewestFirst, toItems } from "./folder.ts";
import { deleteStoredItems, type Item, loadStoredItems } from "./staged_files.ts";
import { notBackedUpCount } from "./backup_status.ts";
import { loadRemembered, rememberedFolders, rememberFolder, setUnwanted } from "./saved_state.ts";
import { backUp, backUpLater, skippedFiles, tally } from "./active_backup.ts";
import { compareForBackup, type Photo, type State } from "./missing_files.ts";
import { planImport } from "./takeout/importing.ts";
import { isTakeout } from "./takeout/detection.ts";

export interface Selection {
  items: Item[];
  /** The scanned folders whose files make up `items`. Empty for individually picked photos. */
  reads: FolderScan[];
  /** The comparison results, set once every item has been compared with the drive. */
  photos?: Photo[];
  /** The state of the photos to upload. */
  wanted: State;
  error?: unknown;
  stop: AbortController;
}

export const selection = signal<Selection | undefined>(undefined);
/** The number of selected files compared so far. */
export const comparedCount = signal(0);

/** The number of files found so far, while a folder is being scanned. */
export const scannedCount = signal<number | undefined>(undefined);

export async function choosePhotos(): Promise<void> {
  const items = toItems(await openFilePicker("photos"));
  if (items.length) await select(items);
}

export async function chooseCameraFolder(): Promise<void> {
  const read = await chooseFolder((count) => scannedCount.value = count)
    .catch(() => void toast(t("Couldn't read this folder. Choose it again.")));
  scannedCount.value = undefined;
  if (!read) return;
  // The Takeout export may be only a small part of the folder, so let the user back up the whole folder as it is.
  const backUpInstead = () => {
    navigate("/backup");
    select(read.items, [read]);
  };
  if (isTakeout(read.items)) await planImport(read.items, backUpInstead);
  else await select(read.items, [read]);
}

/** Select every readable remembered folder. Set `mayAsk` after a click or tap to allow permission prompts. */
export async function selectRemembered({ mayAsk }: { mayAsk: boolean }): Promise<void> {
  const folders = rememberedFolders.value.filter(({ handle }) => handle);
  // Request all permissions before scanning anything, because browsers only prompt for a few seconds after the click.
  for (const folder of mayAsk ? folders : []) await requestPermission(folder);
  const reads: FolderScan[] = [];
  const unreadNames: string[] = [];
  for (const folder of folders) {
    const read = await rescanFolder(folder, (count) => scannedCount.value = count);
    if (read) reads.push(read);
    else unreadNames.push(folder.name);
  }
  scannedCount.value = undefined;
  if (mayAsk && unreadNames.length) {
    toast(t("Couldn't read {folder}. Try again, or select the folder again.", { folder: formatList(unreadNames) }));
  }
  if (reads.length) await select(sortNewestFirst(reads.flatMap(({ items }) => items)), reads);
}

/** Select the photos shared by other apps or, if there are none, the new files in the remembered folders. */
export async function selectPending(): Promise<void> {
  await loadRemembered();
  const shared = (await loadStoredItems()).filter(({ isConfirmed, file }) => !isConfirmed && isPhoto(file));
  if (selection.value || scannedCount.value !== undefined) return;
  if (shared.length) await select(shared);
  else if (isOnline.value && !localStorage.getItem(UNFINISHED_BACKUP) && (!tally.value || notBackedUpCount.value)) {
    await selectRemembered({ mayAsk: false });
  }
}

export async function select(items: Item[], reads: FolderScan[] = []): Promise<void> {
  selection.value?.stop.abort();
  const stop = new AbortController();
  const begun: Selection = { items, reads, wanted: "absent", stop };
  comparedCount.value = 0;
  selection.value = begun;
  try {
    const progress = (done: number) => stop.signal.aborted || (comparedCount.value = Math.floor(done));
    const photos = await compareForBackup(items, { progress, signal: stop.signal });
    stop.signal.throwIfAborted();
    selection.value = { ...begun, photos };
    if (!photos.some(({ state }) => state === "absent")) uploadSelection();
  } catch (error) {
    if (!stop.signal.aborted) selection.value = { ...begun, error };
  }
}

/** Offer to upload files that were skipped. */
export function selectSkipped(wanted: State): void {
  const photos = skippedFiles.value.filter(({ state }) => state === wanted);
  // Clear `isInFolder` so that the browser stores copies of these files. A resumed backup that rescanned the folder
  // would skip them again.
  const items = photos.map(({ item }) => Object.assign(item, { aside: undefined, isInFolder: false }));
  if (wanted === "hidden") select(items); // hidden files haven't been compared yet
  else selection.value = { items, reads: [], wanted, stop: new AbortController(), photos };
}

export function uploadSelection(): void {
  const left = takeSelection();
  if (!left?.photos) return;
  if (left.reads.length) skippedFiles.value = [];
  if (left.wanted === "unwanted") setUnwanted(left.photos.map(({ mark }) => mark), false);
  backUp(left.photos, [left.wanted], rememberAll(left.reads));
}

export function uploadWhenOnline(): void {
  const { reads = [], items = [] } = takeSelection() ?? {};
  backUpLater(items, rememberAll(reads));
}

/** Remember the folders with their current files, and return their keys. */
function rememberAll(reads: FolderScan[]): string[] {
  for (const { folder, items } of reads) {
    rememberFolder(folder, items.filter(({ aside }) => aside !== "hidden").map(({ path }) => path));
  }
  return reads.map(({ folder }) => folder.key);
}

export function cancelSelection(): void {
  deleteStoredItems(takeSelection()?.items ?? []);
}

function takeSelection(): Selection | undefined {
  const left = selection.value;
  left?.stop.abort();
  selection.value = undefined;
  return left;
}
