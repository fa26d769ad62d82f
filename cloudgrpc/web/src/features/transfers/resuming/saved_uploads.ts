/** Upload records saved in IndexedDB, so that uploads can resume after a reload when the same files are chosen. */
import { inUploads } from "../../../lib/database.ts";
import { randomId } from "../../../lib/random.ts";
import type { StoredFile } from "../sending/tus.ts";
import { isWebFingerprint } from "./fingerprint.ts";

export interface UploadRecord {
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
  stored: StoredFile | undefined;
  at: number;
}

export const TAB_ID = randomId();
const RECORD_TTL_MS = 7 * 86_400_000;

/** Save upload records, except for backups, which use different fingerprints and have their own store. */
export async function saveRecords(uploads: UploadRecord[]): Promise<void> {
  const ours = uploads.filter(({ fingerprint }) => isWebFingerprint(fingerprint));
  if (ours.length) await inUploads("readwrite", (store) => ours.forEach((each) => store.put(each)));
}

export async function deleteRecords(keys: string[]): Promise<void> {
  await inUploads("readwrite", (store) => keys.forEach((key) => store.delete(key)));
}

export async function loadRecord(key: string): Promise<UploadRecord | undefined> {
  return await inUploads<UploadRecord>("readonly", (store) => store.get(key));
}

/** Return a user's saved upload records. */
export async function loadRecords(userId: string): Promise<UploadRecord[]> {
  const all = await inUploads<UploadRecord[]>("readonly", (store) => store.getAll()) ?? [];
  const isOld = ({ at }: UploadRecord) => Date.now() - at > RECORD_TTL_MS;
  await deleteRecords(all.filter(isOld).map(({ key }) => key));
  return all.filter((each) => each.userId === userId && !isOld(each));
}

/** Hold a lock for as long as this tab is open, so that other tabs can detect it. */
export function registerTab(): void {
  navigator.locks?.request(`tab ${TAB_ID}`, () => new Promise(() => {}));
}

/** Return the IDs of the open tabs. Over plain HTTP, browsers have no locks, so only this tab is returned. */
export async function getOpenTabs(): Promise<Set<string>> {
  const { held = [] } = await navigator.locks?.query() ?? {};
  return new Set([TAB_ID, ...held.map(({ name = "" }) => name.replace("tab ", ""))]);
}

/** Run `work` under a lock, so that only one tab runs it at a time. */
export function withTabLock<T>(name: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  return navigator.locks ? navigator.locks.request(name, { signal }, work) : work();
}
