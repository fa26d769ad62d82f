/** Upload records saved in IndexedDB, so that uploads can resume after a reload when the same files are chosen. */
import { inUploads } from "../../../lib/database.ts";
import { randomId } from "../../../lib/random.ts";
import type { Stored } from "../sending/tus.ts";
import { isOurs } from "./fingerprint.ts";

export interface Remembered {
  /** The user ID, target folder ID and fingerprint. */
  key: string;
  userId: string;
  /** The ID of the tab that's sending the file. */
  tab: string;
  folderId: string;
  folderPath: string;
  path: string;
  name: string;
  size: number;
  time: number;
  fingerprint: string;
  requestId: string;
  expectedVersion: number | undefined;
  url: string | undefined;
  /** The result of a finished upload, kept until the rest of its batch has finished too. */
  stored: Stored | undefined;
  at: number;
}

export const TAB = randomId();
const FORGET_MS = 7 * 86_400_000;

/** Save upload records, except for backups, which use different fingerprints and have their own store. */
export async function remember(uploads: Remembered[]): Promise<void> {
  const ours = uploads.filter(({ fingerprint }) => isOurs(fingerprint));
  if (ours.length) await inUploads("readwrite", (store) => ours.forEach((each) => store.put(each)));
}

export async function forget(keys: string[]): Promise<void> {
  await inUploads("readwrite", (store) => keys.forEach((key) => store.delete(key)));
}

export async function recallOne(key: string): Promise<Remembered | undefined> {
  return await inUploads<Remembered>("readonly", (store) => store.get(key));
}

/** Return a user's saved upload records. */
export async function recall(userId: string): Promise<Remembered[]> {
  const all = await inUploads<Remembered[]>("readonly", (store) => store.getAll()) ?? [];
  const isOld = ({ at }: Remembered) => Date.now() - at > FORGET_MS;
  await forget(all.filter(isOld).map(({ key }) => key));
  return all.filter((each) => each.userId === userId && !isOld(each));
}

/** Hold a lock for as long as this tab is open, so that other tabs can detect it. */
export function showTab(): void {
  navigator.locks?.request(`tab ${TAB}`, () => new Promise(() => {}));
}

/** Return the IDs of the open tabs. Over plain HTTP, browsers have no locks, so only this tab is returned. */
export async function openTabs(): Promise<Set<string>> {
  const { held = [] } = await navigator.locks?.query() ?? {};
  return new Set([TAB, ...held.map(({ name = "" }) => name.replace("tab ", ""))]);
}

/** Run `work` under a lock, so that only one tab runs it at a time. */
export function alone<T>(name: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  return navigator.locks ? navigator.locks.request(name, { signal }, work) : work();
}
