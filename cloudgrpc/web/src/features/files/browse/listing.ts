/** The folder or the search that is shown, kept up to date. A preview steps through the same list. */
import { batch, computed, effect, signal, untracked } from "@preact/signals";
import { ApiError, call, isError, isOnline } from "../../../lib/api.ts";
import { language } from "../../../lib/language.ts";
import { address, go, parse, pathTo } from "../../../lib/router.ts";
import { isSignedIn, refreshStorage } from "../../../lib/session.ts";
import { type Entry, namesIn, type Parent } from "../entries.ts";
import { t } from "../words.ts";
import { order } from "./layout.ts";
import { folderAt, readFolder, readResults } from "./reading.ts";
import { NOTHING, selection, without } from "./selection.ts";
import { comparing, ordered, sortedAgain } from "./sorting.ts";

export interface Listing extends Parent {
  /** Its address; "" while no list is shown. */
  path: string;
  /** Of the folder; "" for one's own top folder, undefined while it is unknown and for a search. */
  id?: string;
  stamp?: string;
  /** Sorted by name. */
  entries: Entry[];
  isComplete: boolean;
  error?: unknown;
}

const REMEMBERED = 12; // lists that back and forward show at once, also without a connection
const LOOK_MS = 3000;
const IDLE_MS = 120_000;
const IDLE_LOOK_MS = 15_000; // saves mobile data while nobody touches the page

export const listing = signal<Listing>(unread(""));
/** The entries in the order that the person chose. */
export const shown = computed(() => ordered(listing.value.entries, order.value));
export const shownIds = computed(() => shown.value.map(({ id }) => id));
export const picked = computed(() => shown.value.filter(({ id }) => selection.value.picked.has(id)));

const remembered = new Map<string, Listing>();
const confirmed = new Map<string, Date>();
const wanted = computed(() => {
  const { place, query, path } = address.value;
  const list = parse(place === "preview" ? query.get("in") ?? "/shared" : path);
  if (!isSignedIn.value) return "";
  if (list.place === "search") return `/search?${list.query}`;
  if (list.place !== "files" && !(list.place === "shared" && list.parts.length)) return "";
  const { names, base } = folderAt(list);
  return pathTo(names, base);
});
let reads = 0;
let isReading = false;

/** Return the name of a folder as people read it. */
export function nameOf({ names, top, base }: Parent): string {
  return names.at(-1) ?? (top || t(base === "/files" ? "Files" : "Shared"));
}

/** Return when the server last confirmed the list. */
export function confirmedAt(): Date | undefined {
  return confirmed.get(listing.value.path);
}

/** Follow the address, and the changes that other devices make. */
export function watchListing(): void {
  effect(() => {
    const path = wanted.value;
    untracked(() => open(path));
  });
  let touchedAt = Date.now();
  for (const kind of ["pointermove", "pointerdown", "keydown"]) addEventListener(kind, () => touchedAt = Date.now());
  const again = async () => {
    const before = reads;
    await look();
    // A large list that keeps changing is read less often.
    const pauseMs = reads === before ? 0 : listing.value.entries.length / 2;
    setTimeout(again, (Date.now() - touchedAt > IDLE_MS ? IDLE_LOOK_MS : LOOK_MS) + pauseMs);
  };
  setTimeout(again, LOOK_MS);
  document.addEventListener("visibilitychange", look);
}

/** Read the list again. What is known stays until the new one is complete. */
export async function refresh(): Promise<void> {
  const read = ++reads;
  const { path, isComplete } = listing.value;
  isReading = !!path;
  if (!path) return;
  const at = parse(path);
  let fresh: Partial<Listing> & Pick<Listing, "entries"> = { entries: [], error: undefined };
  try {
    for await (const part of at.place === "search" ? readResults(at.query.get("q") ?? "") : readFolder(at)) {
      if (read !== reads) return;
      fresh = { ...fresh, ...part.about, entries: fresh.entries.concat(part.entries) };
      if (!isComplete) show(fresh);
    }
    if (read !== reads) return;
    confirmed.set(path, new Date());
    show({ ...fresh, isComplete: true });
  } catch (error) {
    if (read === reads) await fail(error);
  } finally {
    if (read === reads) isReading = false;
  }
}

/** Take entries off the list at once, because reading a large folder again takes seconds. */
export function hide(entries: Entry[]): void {
  const gone = new Set(entries.map(({ id }) => id));
  show({ entries: listing.value.entries.filter(({ id }) => !gone.has(id)) });
}

function unread(path: string): Listing {
  return { ...folderAt(parse(path)), path, id: path === "/" ? "" : undefined, entries: [], isComplete: false };
}

function open(path: string): void {
  const last = listing.value;
  remembered.delete(last.path);
  if (last.isComplete) remembered.set(last.path, last);
  if (remembered.size > REMEMBERED) remembered.delete([...remembered.keys()][0]);
  batch(() => {
    listing.value = remembered.get(path) ?? unread(path);
    selection.value = { ...NOTHING, current: last.id ?? "" }; // after going up, the keyboard is on the folder it left
  });
  refresh();
}

function show(fresh: Partial<Listing> & Pick<Listing, "entries">): void {
  const entries = sortedAgain(listing.value.entries, fresh.entries, comparing(language.value));
  const gone = new Set(shownIds.value);
  for (const { id } of entries) gone.delete(id);
  batch(() => {
    if (gone.size) selection.value = without(selection.value, shownIds.value, gone);
    listing.value = { ...listing.value, ...fresh, entries };
  });
}

async function fail(error: unknown): Promise<void> {
  const { id, path, isComplete, permission } = listing.value;
  const isGone = isError(error, "not_found");
  if (isComplete && !isGone) return;
  // Another device may have renamed or moved the folder.
  const moved = isGone && id && permission === "own" &&
    await call("FileService/ResolvePath", { folderId: id }).catch(() => undefined);
  if (listing.value.path !== path) return;
  listing.value = { ...unread(path), error };
  if (moved && address.value.place === "files") go(pathTo(namesIn(moved.path)), { replace: true });
}

async function look(): Promise<void> {
  const { id, path, stamp, error } = listing.value;
  if (document.hidden || isReading || !isOnline.value) return;
  if (error instanceof ApiError && error.isOffline) return refresh();
  if (!stamp) return;
  try {
    const now = await call("FileService/ListFiles", { folderId: id, pageSize: 1, knownStamp: stamp });
    if (now.stamp === stamp) confirmed.set(path, new Date());
    else await Promise.all([refresh(), refreshStorage()]);
  } catch (error) {
    if (isError(error, "not_found")) await refresh();
    // The person declined to sign in again. Asking at each look would send a mail each time.
    if (isError(error, "session_ended")) listing.value = { ...listing.value, stamp: undefined };
  }
}
