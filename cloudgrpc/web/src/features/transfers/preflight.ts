/** Prepare files for upload: find uploads to resume, detect name conflicts, and decide how to resolve them. */
import { normalizeName } from "../../lib/free_names.ts";
import { plural, t } from "../../lib/language.ts";
import { randomId } from "../../lib/random.ts";
import { account } from "../../lib/session.ts";
import { withLater } from "../../ui/lazy.tsx";
import type { ConflictChoices, ExistingItem } from "../files/index.ts";
import { findStoredSizes, flagPossibleDuplicates } from "./contents/deduplication.ts";
import { runInWorker } from "./contents/worker_client.ts";
import { getUploads, notifyChanged } from "./list.ts";
import { dirname, joinPath, reserveName } from "./names.ts";
import { loadRecords, saveRecords, TAB_ID, type UploadRecord } from "./resuming/saved_uploads.ts";
import { withRetries } from "./sending/retries.ts";
import { toRecord } from "./sending/sending.ts";
import { type Batch, isOwnDrive, type Target, type Upload } from "./upload.ts";

/** The uploads that have been given a name that was free. */
const named = new WeakSet<Upload>();

/**
 * Prepare a batch's uploads, and return the ones that shouldn't be sent.
 *
 * `emptyFolders` lists the paths of empty folders.
 *
 * Raises: ApiError.
 */
export async function prepareUploads(batch: Batch, uploads: Upload[], emptyFolders: string[] = []): Promise<Upload[]> {
  // Only these are sure to be in the server's list below.
  const finished = new Set(getUploads().filter(({ state }) => state === "done"));
  const known = await loadBatchRecords(batch);
  const fresh = uploads.filter((upload) => !restoreUnfinished(upload, known.get(upload.fingerprint)));
  const { replaces } = batch.target;
  if (replaces && fresh.length) return prepareNewVersion(fresh[0], replaces);
  const [taken, storedSizes] = await Promise.all([
    withRetries(() => batch.folders.survey(fresh.map(({ path }) => path), emptyFolders)),
    isOwnDrive(batch) && withRetries(() => findStoredSizes(uploads.filter(({ url }) => !url))),
  ]);
  const open = fresh.filter((upload) => {
    // Skip files that finished before a reload or in another tab. If the user adds a file twice in the same tab, they
    // expect to be asked.
    const { stored, tab } = known.get(upload.fingerprint) ?? {};
    const existing = taken.get(upload.path);
    if (existing?.isUnreadable) return true;
    const isDone = stored && tab !== TAB_ID && stored.fileId === existing?.id && stored.version === existing.version;
    if (isDone) Object.assign(upload, { stored, state: "done" });
    return !isDone;
  });
  // A rival may have just arrived. Its name is avoided below, as if it were still on its way.
  const rivalPaths = new Set(findRivals(batch, open, finished).map(getNormalizedPath));
  for (const upload of open) if (rivalPaths.has(getNormalizedPath(upload))) taken.delete(upload.path);
  const repairs = await prepareRepairs(open, taken);
  const clashing = open.filter((upload) => taken.has(upload.path) && !repairs.has(upload));
  const choices = clashing.length ? await askAboutConflicts(batch, clashing, taken, open.length) : undefined;
  const left = clashing.length && !choices ? open : await resolveConflicts(batch, clashing, taken, choices);
  const gone = new Set(left);
  const ready = uploads.filter((upload) => upload.state === "preparing" && !gone.has(upload));
  makeNamesUnique(ready.filter(({ path }) => !taken.has(path)), findRivals(batch, ready, finished));
  if (storedSizes) flagPossibleDuplicates(ready.filter(({ url }) => !url), storedSizes);
  await saveRecords(ready.map(toRecord));
  for (const upload of ready) if (upload.state === "preparing") upload.state = "waiting";
  notifyChanged();
  if (!clashing.length || choices) {
    await Promise.all(emptyFolders.map((path) => withRetries(() => batch.folders.idOf(path))));
  }
  return left;
}

/** Return the uploads that have the same content as an unreadable file of that name. They repair it without asking. */
async function prepareRepairs(uploads: Upload[], taken: Map<string, ExistingItem>): Promise<Set<Upload>> {
  const repairs = new Set<Upload>();
  for (const upload of uploads) {
    const existing = taken.get(upload.path);
    if (!existing?.isUnreadable) continue;
    const checksum = await runInWorker("checksum", upload.file).catch(() => undefined);
    if (!checksum || checksum !== existing.checksum) continue;
    upload.expectedVersion = existing.version;
    repairs.add(upload);
  }
  return repairs;
}

async function prepareNewVersion(upload: Upload, replaces: NonNullable<Target["replaces"]>): Promise<Upload[]> {
  const expectedVersion = await replaces.confirmVersion();
  if (expectedVersion === undefined) return [upload];
  Object.assign(upload, { name: replaces.name, expectedVersion, isAlone: true });
  await saveRecords([toRecord(upload)]);
  if (upload.state === "preparing") upload.state = "waiting";
  return [];
}

/** Return this browser's saved uploads for the batch's folder, keyed by fingerprint. */
async function loadBatchRecords({ target }: Batch): Promise<Map<string, UploadRecord>> {
  const all = await loadRecords(account.value?.userId ?? "");
  return new Map(all.filter((each) => each.folderId === target.folderId).map((each) => [each.fingerprint, each]));
}

/** Restore an unfinished upload from before a reload or from another tab. Returns whether there was one. */
function restoreUnfinished(upload: Upload, earlier: UploadRecord | undefined): boolean {
  if (!earlier || earlier.stored) return false;
  const { name, requestId, expectedVersion, url } = earlier;
  Object.assign(upload, { name, requestId, expectedVersion, url });
  return true;
}

/** Apply the user's choices for name conflicts, and return the skipped uploads. */
async function resolveConflicts(
  batch: Batch,
  clashing: Upload[],
  taken: Map<string, ExistingItem>,
  choices: ConflictChoices | undefined,
): Promise<Upload[]> {
  const getChoice = ({ path }: Upload) => {
    const choice = choices?.each.get(path) ?? choices?.all;
    return choice === "version" && taken.get(path)?.isFolder ? "both" : choice;
  };
  for (const [folder, uploads] of groupByFolder(clashing.filter((each) => getChoice(each) === "both"))) {
    const free = await withRetries(() => batch.folders.freeNames(folder, uploads.map(({ name }) => name)));
    uploads.forEach((upload, at) => Object.assign(upload, { name: free[at], requestId: randomId() }));
  }
  for (const upload of clashing) {
    // The user agreed to replace this version, not one that's uploaded in the meantime.
    if (getChoice(upload) === "version") upload.expectedVersion = taken.get(upload.path)?.version;
  }
  return clashing.filter((upload) => getChoice(upload) === "skip");
}

/** Return the other files that are on their way to the batch's folder, and already have their names. */
function findRivals(batch: Batch, uploads: Upload[], finished: Set<Upload>): Upload[] {
  const fingerprints = new Set(uploads.map(({ fingerprint }) => fingerprint));
  return getUploads().filter((other) =>
    named.has(other) && !finished.has(other) && other.batch !== batch &&
    other.batch.target.folderId === batch.target.folderId && !fingerprints.has(other.fingerprint)
  );
}

function getNormalizedPath({ path, name }: Upload): string {
  return joinPath(dirname(path), normalizeName(name));
}

/** Add numbers to files that have the same name, as scans and photos from some phones do. */
function makeNamesUnique(uploads: Upload[], rivals: Upload[]): void {
  const rivalsByFolder = groupByFolder(rivals);
  for (const [folder, alike] of groupByFolder(uploads)) {
    const names = new Set(rivalsByFolder.get(folder)?.map(({ name }) => normalizeName(name)));
    for (const upload of alike) {
      upload.name = reserveName(upload.name, names);
      named.add(upload);
    }
  }
}

function groupByFolder(uploads: Upload[]): Map<string, Upload[]> {
  const groups = new Map<string, Upload[]>();
  for (const upload of uploads) {
    const folder = dirname(upload.path);
    const group = groups.get(folder);
    if (group) group.push(upload);
    else groups.set(folder, [upload]);
  }
  return groups;
}

let promptQueue: Promise<unknown> = Promise.resolve();

/** Ask how to resolve name conflicts, after any earlier prompt has been answered. */
async function askAboutConflicts(
  batch: Batch,
  clashing: Upload[],
  existing: Map<string, ExistingItem>,
  all: number,
): Promise<ConflictChoices | undefined> {
  const [{ path, name }] = clashing;
  const [freeName] = await withRetries(() => batch.folders.freeNames(dirname(path), [name]));
  const taken = new Map(clashing.map(({ path }) => [path, existing.get(path)!]));
  const others = all - clashing.length;
  const skipHint = others
    ? t(plural("The other file will still be uploaded.", "The other {n} files will still be uploaded."), { n: others })
    : "";
  let choices: ConflictChoices | undefined;
  const ask = async ({ askAboutEachName }: typeof import("../files/later.ts")) => {
    choices = await askAboutEachName({ taken, freeName, all, button: t("Upload"), skipHint });
  };
  promptQueue = promptQueue.then(() => withLater(ask));
  await promptQueue;
  return choices;
}
