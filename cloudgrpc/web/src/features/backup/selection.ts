/** The files that the person has chosen or shared, until they are sent. */
import { signal } from "@preact/signals";
import { isPhoto } from "../../lib/kinds.ts";
import { randomId } from "../../lib/random.ts";
import { toast } from "../../ui/dialogs.tsx";
import { chosen, itemOf } from "../transfers/index.ts";
import { type Item, keptItems, release } from "./kept.ts";
import { backUp, backUpLater, leftOut } from "./running.ts";
import { type Photo, type State, survey } from "./survey.ts";
import { t } from "./words.ts";

export interface Selection {
  items: Item[];
  /** Set when all are compared with the drive. */
  photos?: Photo[];
  /** The photos of this state are to be sent. */
  wanted: State;
  error?: unknown;
  stop: AbortController;
}

export const selection = signal<Selection | undefined>(undefined);
/** How many files of the selection are compared. */
export const compared = signal(0);

export async function choosePhotos(kind: "photos" | "folder"): Promise<void> {
  const files = await chosen(kind);
  // Android hides its thumbnails and its own trash behind names with a dot.
  const wanted = files.map(itemOf).filter(({ file, path }) => isPhoto(file) && !/(^|\/)\./.test(path));
  if (!wanted.length) return void (files.length && toast(t("There are no photos or videos among these files.")));
  wanted.sort((one, other) => other.file.lastModified - one.file.lastModified);
  const shared = selection.value?.items.filter(({ isKept }) => isKept) ?? [];
  await select([...shared, ...wanted.map(({ file, path }) => ({ key: randomId(), file, path, isConfirmed: false }))]);
}

/** Show what other apps have shared with the page. */
export async function selectShared(): Promise<void> {
  const shared = (await keptItems()).filter(({ isConfirmed }) => !isConfirmed);
  if (shared.length && !selection.value) await select(shared);
}

export async function select(items: Item[]): Promise<void> {
  selection.value?.stop.abort();
  const stop = new AbortController();
  compared.value = 0;
  selection.value = { items, wanted: "absent", stop };
  try {
    const photos = await survey(
      items,
      (done) => stop.signal.aborted || (compared.value = Math.floor(done)),
      stop.signal,
    );
    stop.signal.throwIfAborted();
    selection.value = { items, wanted: "absent", stop, photos };
    if (!photos.some(({ state }) => state === "absent")) send();
  } catch (error) {
    if (!stop.signal.aborted) selection.value = { items, wanted: "absent", stop, error };
  }
}

/** Offer to send photos that were left out. */
export function selectLeftOut(wanted: State): void {
  const photos = leftOut.value;
  selection.value = { items: photos.map(({ item }) => item), wanted, stop: new AbortController(), photos };
}

export function send(): void {
  const left = leave();
  if (left?.photos) backUp(left.photos, [left.wanted]);
}

export function sendWhenOnline(): void {
  backUpLater(leave()?.items ?? []);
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
