/** The files that the user has picked or shared, before they're uploaded. */
import { signal } from "@preact/signals";
import { isOnline } from "../../lib/api.ts";
import { listed } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import { UNFINISHED_BACKUP } from "../../lib/offline.ts";
import { go } from "../../lib/router.ts";
import { toast } from "../../ui/dialogs.tsx";
import { chosen } from "../transfers/index.ts";
import { askPermission, chooseFolder, itemsOf, newestFirst, type Read, readAgain } from "./folder.ts";
import { type Item, keptItems, release } from "./kept.ts";
import { unsent } from "./news.tsx";
import { recall, remember, remembered, setUnwanted } from "./remembered.ts";
import { backUp, backUpLater, leftOut, tally } from "./running.ts";
import { type Photo, type State, survey } from "./survey.ts";
import { planImport } from "./takeout/importing.ts";
import { isTakeout } from "./takeout/recognizing.ts";

export interface Selection {
  items: Item[];
  /** The scanned folders whose files make up `items`. Empty for individually picked photos. */
  reads: Read[];
  /** The comparison results, set once every item has been compared with the drive. */
  photos?: Photo[];
  /** The state of the photos to upload. */
  wanted: State;
  error?: unknown;
  stop: AbortController;
}

export const selection = signal<Selection | undefined>(undefined);
/** The number of selected files compared so far. */
export const compared = signal(0);

/** The number of files found so far, while a folder is being scanned. */
export const found = signal<number | undefined>(undefined);

export async function choosePhotos(): Promise<void> {
  const items = itemsOf(await chosen("photos"));
  if (items.length) await select(items);
}

export async function chooseCameraFolder(): Promise<void> {
  const read = await chooseFolder((count) => found.value = count)
    .catch(() => void toast(t("Couldn't read this folder. Choose it again.")));
  found.value = undefined;
  if (!read) return;
  // The Takeout export may be only a small part of the folder, so let the user back up the whole folder as it is.
  const backUpInstead = () => {
    go("/backup");
    select(read.items, [read]);
  };
  if (isTakeout(read.items)) await planImport(read.items, backUpInstead);
  else await select(read.items, [read]);
}

/** Select every readable remembered folder. Set `mayAsk` after a click or tap to allow permission prompts. */
export async function selectRemembered({ mayAsk }: { mayAsk: boolean }): Promise<void> {
  const folders = remembered.value.filter(({ handle }) => handle);
  // Request all permissions before scanning anything, because browsers only prompt for a few seconds after the click.
  for (const folder of mayAsk ? folders : []) await askPermission(folder);
  const reads: Read[] = [];
  const unreadNames: string[] = [];
  for (const folder of folders) {
    const read = await readAgain(folder, (count) => found.value = count);
    if (read) reads.push(read);
    else unreadNames.push(folder.name);
  }
  found.value = undefined;
  if (mayAsk && unreadNames.length) {
    toast(t("Couldn't read {folder}. Try again, or select the folder again.", { folder: listed(unreadNames) }));
  }
  if (reads.length) await select(newestFirst(reads.flatMap(({ items }) => items)), reads);
}

/** Select the files shared by other apps or, if there are none, the new files in the remembered folders. */
export async function selectWaiting(): Promise<void> {
  await recall();
  const shared = (await keptItems()).filter(({ isConfirmed }) => !isConfirmed);
  if (selection.value || found.value !== undefined) return;
  if (shared.length) await select(shared);
  else if (isOnline.value && !localStorage.getItem(UNFINISHED_BACKUP) && (!tally.value || unsent.value)) {
    await selectRemembered({ mayAsk: false });
  }
}

export async function select(items: Item[], reads: Read[] = []): Promise<void> {
  selection.value?.stop.abort();
  const stop = new AbortController();
  const begun: Selection = { items, reads, wanted: "absent", stop };
  compared.value = 0;
  selection.value = begun;
  try {
    const progress = (done: number) => stop.signal.aborted || (compared.value = Math.floor(done));
    const photos = await survey(items, { progress, signal: stop.signal });
    stop.signal.throwIfAborted();
    selection.value = { ...begun, photos };
    if (!photos.some(({ state }) => state === "absent")) send();
  } catch (error) {
    if (!stop.signal.aborted) selection.value = { ...begun, error };
  }
}

/** Offer to upload files that were skipped. */
export function selectLeftOut(wanted: State): void {
  const photos = leftOut.value.filter(({ state }) => state === wanted);
  // Have the browser store copies of these files, because rescanning the folder would skip them again.
  const items = photos.map(({ item }) => Object.assign(item, { aside: undefined, isInFolder: false }));
  if (wanted === "hidden") select(items); // hidden files haven't been compared yet
  else selection.value = { items, reads: [], wanted, stop: new AbortController(), photos };
}

export function send(): void {
  const left = leave();
  if (!left?.photos) return;
  if (left.reads.length) leftOut.value = [];
  if (left.wanted === "unwanted") setUnwanted(left.photos.map(({ mark }) => mark), false);
  backUp(left.photos, [left.wanted], rememberAll(left.reads));
}

export function sendWhenOnline(): void {
  const { reads = [], items = [] } = leave() ?? {};
  backUpLater(items, rememberAll(reads));
}

/** Remember the folders with their current files, and return their keys. */
function rememberAll(reads: Read[]): string[] {
  for (const { folder, items } of reads) {
    remember(folder, items.filter(({ aside }) => aside !== "hidden").map(({ path }) => path));
  }
  return reads.map(({ folder }) => folder.key);
}

export function cancel(): void {
  release(leave()?.items ?? []);
}

function leave(): Selection | undefined {
  const left = selection.value;
  left?.stop.abort();
  selection.value = undefined;
  return left;
}
