/** The backup that is under way: it feeds the queue of uploads, counts, and goes on after a restart. */
import { effect, signal, untracked } from "@preact/signals";
import { errorText } from "../../lib/errors.ts";
import { isPhoto } from "../../lib/kinds.ts";
import { UNFINISHED_BACKUP } from "../../lib/offline.ts";
import { address } from "../../lib/router.ts";
import { toast } from "../../ui/dialogs.tsx";
import { addRuled, next, type Upload } from "../transfers/index.ts";
import { connection, spend } from "./allowance.ts";
import { choices } from "./choices.ts";
import { type Item, keepFirst, keptItems, release } from "./kept.ts";
import { rules } from "./rules.ts";
import { type Photo, type State, survey } from "./survey.ts";
import { t } from "./words.ts";

export const FOLDER = "Photos";
const NEW_DAY_MS = 60_000;

export interface Tally {
  safe: number;
  added: number;
  /** Files that are on their way. */
  left: number;
  /** Files that a restart has cut off, or that the person has removed from the queue. */
  missed: number;
}

export const tally = signal<Tally | undefined>(undefined);
/** The files of the last selection that were not sent, though the drive lacks their originals. */
export const leftOut = signal<Photo[]>([]);

const unfinished = new Set<Item>();
const queued = new Map<Upload["batch"], Map<string, Photo>>(); // by mark
let takenOver: Promise<void> | undefined;

export function closingSentence({ safe, added }: Tally): string {
  const end = t("{n} added", { n: added });
  return safe ? `${t("{n} were safe already", { n: safe })}, ${end}.` : `${end}.`;
}

function isSafe({ state }: Photo): boolean {
  return state === "safe" || state === "smaller";
}

/** Send the photos that have one of these states. */
export function backUp(photos: Photo[], states: State[]): void {
  begin();
  enqueue(photos, states);
}

/** Send those of the items that the drive lacks, as soon as it can be asked. */
export async function backUpLater(items: Item[]): Promise<void> {
  begin();
  await surveyAndSend(items);
}

/** Go on with what an earlier visit has left. Only one tab does so, and the next one takes over when it closes. */
export function resumeBackup(): void {
  takenOver ??= new Promise<void>((resolve) => {
    if (!navigator.locks) return resolve();
    navigator.locks.request("backup", () => new Promise(() => resolve()));
  }).then(takeOver);
}

async function takeOver(): Promise<void> {
  const earlier: Tally | null = JSON.parse(localStorage.getItem(UNFINISHED_BACKUP) ?? "null");
  const kept = await keptItems();
  const own = new Set([...unfinished].map(({ key }) => key));
  const items = kept.filter(({ key, isConfirmed }) => isConfirmed && !own.has(key));
  if (earlier && !tally.value) {
    tally.value = { ...earlier, left: 0, missed: earlier.missed + Math.max(0, earlier.left - items.length) };
  } else if (!items.length) return;
  await surveyAndSend(items);
}

/** Count from zero, unless a backup is running. */
function begin(): void {
  tally.value = tally.value && unfinished.size ? { ...tally.value, missed: 0 } : undefined;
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
  leftOut.value = photos.filter(({ state }) => !states.includes(state) && !/^(safe|twin)$/.test(state));
  count({ safe: photos.filter((photo) => isSafe(photo) && !states.includes(photo.state)).length });
  keepFirst(unfinished);
}

function uploadOf({ item: { file, path }, mark, checksum, state }: Photo): Parameters<typeof addRuled>[0][number] {
  return {
    file,
    path: isPhoto(file) ? `${FOLDER}/${path}` : path,
    fingerprint: `backup-${mark}`,
    original: { mark, size: file.size, checksum },
    mayBeKnown: state === "deleted", // the trash may have it
  };
}

function end({ batch, original, state }: Upload): void {
  const photo = queued.get(batch)?.get(original?.mark ?? "");
  if (!photo) return;
  queued.get(batch)?.delete(photo.mark);
  unfinished.delete(photo.item);
  release([photo.item]);
  keepFirst(unfinished);
  count(state === "done" ? { added: 1, safe: photo.twins } : { missed: 1 + photo.twins });
}

/** Add to the tally, and keep it for a restart. */
function count({ safe = 0, added = 0, missed = 0 }: Partial<Tally>): void {
  const before = tally.value ?? { safe: 0, added: 0, missed: 0, left: 0 };
  const left = unfinished.size;
  const now = { safe: before.safe + safe, added: before.added + added, missed: before.missed + missed, left };
  tally.value = now;
  if (left || now.missed) localStorage.setItem(UNFINISHED_BACKUP, JSON.stringify(now));
  else localStorage.removeItem(UNFINISHED_BACKUP);
  if (left || address.value.place === "backup") return;
  toast(now.missed ? t("{n} are not backed up yet. Choose them again.", { n: now.missed }) : closingSentence(now));
}

/** Stop reminding of the files that were missed. */
export function dismissMissed(): void {
  count({ missed: -(tally.value?.missed ?? 0) });
}

function reconsider(): void {
  if (!unfinished.size) return;
  spend(0);
  next();
}

connection?.addEventListener("change", reconsider);
setInterval(reconsider, NEW_DAY_MS);
effect(() => void (choices.value && untracked(reconsider)));
