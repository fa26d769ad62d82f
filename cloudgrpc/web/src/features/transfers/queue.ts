/** The upload queue, which keeps sending files whichever page is shown. */
import { ApiError, isError, isOnline } from "../../lib/api.ts";
import { plural, t } from "../../lib/language.ts";
import { randomId } from "../../lib/random.ts";
import { refreshStorage } from "../../lib/session.ts";
import { toast } from "../../ui/dialogs.tsx";
import { drive, listing, refresh } from "../files/index.ts";
import { recordOriginal } from "./contents/originals.ts";
import { failureText, FileChanged, isReadable } from "./failures.ts";
import { Folders } from "./folders.ts";
import { list, listed, said, speed, touch, unlist } from "./list.ts";
import { folderOf } from "./names.ts";
import { prepare } from "./preparing.ts";
import { forget, remember } from "./resuming/memory.ts";
import { recoveryFrom } from "./sending/recovery.ts";
import { isSmall, mayStart } from "./sending/scheduling.ts";
import { keyOf, rememberedOf, sendUpload } from "./sending/sending.ts";
import { chooseTogether, sendTogether } from "./sending/together.ts";
import type { Stored } from "./sending/tus.ts";
import { summarize } from "./summary.ts";
import {
  type Batch,
  Held,
  isActive,
  isOwn,
  newUpload,
  type Rules,
  type Target,
  type Upload,
  type UploadItem,
} from "./upload.ts";

export type { Target, UploadItem };

const REFRESH_MS = 300;
const MS_PER_ENTRY = 10; // reloading a long listing often would take bandwidth from the uploads
const OTHER_TABS_MS = 10_000;
const RENAMINGS = 10;

/** Upload files to a folder. `emptyFolders` lists the paths of empty folders. */
export function addFiles(items: UploadItem[], target: Target, emptyFolders: string[] = []): void {
  if (listed().every(({ state }) => state === "done")) unlist(listed());
  const batch: Batch = { target, folders: new Folders(target.folderId, drive) };
  const uploads = items.map((item) => newUpload(item, batch));
  list(uploads);
  if (uploads.length) said.value = t(plural("Uploading {n} file", "Uploading {n} files"), { n: uploads.length });
  begin(batch, uploads, emptyFolders);
}

/** Upload files under the user's root folder, following `rules` instead of prompting the user. */
export function addRuled(items: (UploadItem & Partial<Upload>)[], rules: Rules): Batch {
  if (listed().every(({ state }) => state === "done")) unlist(listed());
  const batch: Batch = { target: { folderId: "", path: "/" }, folders: new Folders("", drive), rules };
  list(items.map((item) => ({ ...newUpload(item, batch), ...item, isAlone: true, state: "waiting" })));
  said.value = t(plural("Uploading {n} file", "Uploading {n} files"), { n: items.length });
  queueMicrotask(next);
  return batch;
}

/** Check the destinations of uploads in the "preparing" state, then start sending them. */
export async function begin(batch: Batch, uploads: Upload[], emptyFolders: string[] = []): Promise<void> {
  try {
    if (batch.rules) { for (const upload of uploads) upload.state = "waiting"; }
    else unlist(await prepare(batch, uploads, emptyFolders));
  } catch (error) {
    if (!uploads.length) toast(failureText(error));
    for (const upload of uploads) if (upload.state === "preparing") fail(upload, error);
  }
  if (emptyFolders.length) refreshIfShown(batch);
  next();
}

/** Start as many waiting uploads as the scheduler allows. */
export function next(): void {
  touch();
  for (const upload of listed()) {
    if (upload.state !== "waiting" && upload.state !== "held") continue;
    upload.state = upload.batch.rules?.holdUp(upload) ? "held" : "waiting";
  }
  if (!isOnline.peek()) return;
  const now = Date.now();
  const waiting = new Set(listed().filter(({ state, retryAt }) => state === "waiting" && retryAt <= now));
  const running = [...underWay];
  const refused = new Set<boolean>(); // keyed by isLarge
  for (const upload of waiting) {
    const isLarge = !isSmall(upload.file.size);
    if (refused.has(isLarge)) continue;
    const group = chooseTogether(upload, waiting, speed.perSecond());
    const size = group.reduce((sum, { file }) => sum + file.size, 0);
    if (mayStart(size, running, speed.perSecond())) {
      running.push(size);
      for (const each of group) waiting.delete(each);
      run(group, size);
    } else if (refused.add(isLarge).size === 2) return;
  }
}

/** Stop sending a file. The bytes that the server has confirmed are kept. */
export function halt(upload: Upload): void {
  const { stop } = upload;
  upload.stop = undefined;
  upload.sent = upload.kept;
  stop?.abort();
}

/** The sizes of all requests in flight. */
const underWay: number[] = [];

async function run(uploads: Upload[], size: number): Promise<void> {
  const stop = new AbortController();
  for (const upload of uploads) Object.assign(upload, { state: "running", stop, error: undefined });
  underWay.push(size);
  const outcomes = await outcomesOf(uploads, stop.signal);
  underWay.splice(underWay.indexOf(size), 1);
  uploads.forEach((upload, at) => {
    if (upload.stop !== stop) return; // paused or removed in the meantime
    const outcome = outcomes[at];
    upload.stop = undefined;
    if (!(outcome instanceof Error)) finish(upload, outcome);
    else if (stop.signal.aborted) upload.state = "waiting"; // aborted by another upload in its group
    else settle(upload, outcome, uploads.length > 1);
  });
  remember(uploads.filter(({ state }) => state === "done").map(rememberedOf));
  next();
  if (!listed().some(isActive)) rest();
}

async function outcomesOf(uploads: Upload[], signal: AbortSignal): Promise<(Stored | Error)[]> {
  try {
    return uploads.length > 1 ? await sendTogether(uploads, signal) : [await sendUpload(uploads[0], signal)];
  } catch (error) {
    const cause = uploads.length > 1 || await isReadable(uploads[0].file) ? error as Error : new FileChanged();
    return uploads.map(() => cause);
  }
}

function finish(upload: Upload, stored: Stored): void {
  upload.state = "done";
  upload.stored = stored;
  refreshIfShown(upload.batch);
  if (isOwn(upload.batch)) recordOriginal(upload, stored).then(() => upload.batch.rules?.end(upload));
}

/** Decide what happens to an upload after an error. */
function settle(upload: Upload, error: unknown, wasInGroup: boolean): void {
  upload.sent = upload.kept;
  upload.state = "waiting";
  if (error instanceof Held) return;
  const recovery = recoveryFrom(error, upload.tries++);
  if (upload.batch.rules && isNameTaken(error) && upload.tries < RENAMINGS) {
    return void Object.assign(upload, { isReady: false, requestId: randomId(), url: undefined });
  }
  if (wasInGroup && recovery.how === "failed") {
    upload.isAlone = true; // the server reports better errors for single files
    return;
  }
  if (recovery.how === "offline") isOnline.value = false;
  else if (recovery.how === "later") {
    upload.retryAt = Date.now() + recovery.afterS * 1000;
    setTimeout(next, recovery.afterS * 1000 + 10);
  } else if (recovery.how === "full" && isOwn(upload.batch)) {
    // Each rejected upload wastes a photo's worth of data, so make all backup uploads wait. The ones that fit in the
    // free storage will resume.
    const others = upload.batch.rules ? listed().filter(({ batch, state }) => batch.rules && state === "waiting") : [];
    for (const each of [upload, ...others]) each.state = "full";
    refreshStorage().catch(() => {});
  } else if (error instanceof ApiError && error.code === "not_found") loseFolder(upload, error);
  else fail(upload, error);
}

function isNameTaken(error: unknown): boolean {
  return isError(error, "version_moved") || isError(error, "name_taken");
}

function fail(upload: Upload, error: unknown): void {
  upload.state = "failed";
  upload.error = error;
  said.value = `${upload.name}: ${failureText(error)}`;
}

/** Handle a missing folder. Subfolders are recreated, but if the target itself is gone, the whole batch fails. */
function loseFolder(upload: Upload, error: unknown): void {
  upload.batch.folders.forget(folderOf(upload.path));
  if (upload.tries < 2 && folderOf(upload.path)) return;
  for (const each of listed()) if (each.batch === upload.batch && each.state === "waiting") fail(each, error);
}

/** Announce the result and forget completed batches, once no uploads are active. */
function rest(): void {
  const { all, done } = summarize(listed());
  if (done === all) said.value = t(plural("{n} file uploaded", "{n} files uploaded"), { n: all });
  refreshStorage().catch(() => {});
  const open = new Set(listed().filter(({ state }) => state !== "done").map(({ batch }) => batch));
  const complete = listed().filter(({ batch }) => !open.has(batch)).map(keyOf);
  // Wait first, because another tab with the same files may still need these records.
  setTimeout(() => forget(complete), OTHER_TABS_MS);
}

let refreshing = 0;

function refreshIfShown({ target }: Batch): void {
  if (refreshing || listing.peek().id !== target.folderId) return;
  refreshing = setTimeout(async () => {
    await refresh();
    refreshing = 0;
  }, REFRESH_MS + listing.peek().entries.length * MS_PER_ENTRY);
}
