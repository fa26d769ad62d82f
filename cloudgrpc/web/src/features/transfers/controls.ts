/** User actions on the upload list: pause, resume, retry and remove. */
import { isError } from "../../lib/api.ts";
import { plural, t } from "../../lib/language.ts";
import { randomId } from "../../lib/random.ts";
import { toast } from "../../ui/dialogs.tsx";
import { chooseFileAgain } from "./picker/file_picker.ts";
import { FileChangedError } from "./failures.ts";
import { addToList, getUploads, removeFromList } from "./list.ts";
import { basename } from "./names.ts";
import { abortUpload, prepareAndStart, processQueue } from "./queue.ts";
import { deleteRecords, saveRecords } from "./resuming/saved_uploads.ts";
import { getUploadKey, toRecord } from "./sending/sending.ts";
import { createTransmit } from "./sending/transmit.ts";
import { cancelTus } from "./sending/tus.ts";
import { newUpload, type Upload } from "./upload.ts";

const UNDO_MS = 9000; // slightly longer than the "Undo" toast is shown

export function pause(uploads: readonly Upload[]): void {
  for (const upload of uploads) {
    if (upload.state !== "running" && upload.state !== "waiting") continue;
    abortUpload(upload);
    upload.state = "paused";
  }
  processQueue();
}

export function resume(uploads: readonly Upload[]): void {
  for (const upload of uploads) if (upload.state === "paused") upload.state = "waiting";
  processQueue();
}

/** Retry a failed upload, using the file's current content. */
export async function retry(upload: Upload): Promise<void> {
  const { batch, path, renew } = upload;
  let again = upload;
  if (upload.error instanceof FileChangedError) {
    const file = await renew?.().catch(() => undefined) ?? await chooseFileAgain(upload.name);
    if (!file) return;
    discard([upload]);
    again = newUpload({ file, path, renew }, batch);
    removeFromList([upload]);
    addToList([again]);
  } else if (isError(upload.error, "version_moved") && !batch.rules) {
    discard([upload]);
    Object.assign(upload, {
      name: basename(path),
      expectedVersion: 0,
      requestId: randomId(),
      url: undefined,
      kept: 0,
      sent: 0,
    });
  }
  Object.assign(again, { state: "preparing", tries: 0, retryAt: 0 });
  await deleteRecords([getUploadKey(again)]); // otherwise the name wouldn't be checked again
  await prepareAndStart(batch, [again]);
}

/** Remove uploads from the list. The user can undo this for a few seconds. */
export function remove(uploads: readonly Upload[]): void {
  for (const upload of uploads) {
    abortUpload(upload);
    upload.state = "paused";
  }
  removeFromList(uploads);
  deleteRecords(uploads.map(getUploadKey));
  const timer = setTimeout(() => discard(uploads), UNDO_MS);
  const undo = () => {
    clearTimeout(timer);
    saveRecords(uploads.map(toRecord));
    addToList([...uploads]);
    resume(uploads);
    return Promise.resolve();
  };
  const [{ name }, n] = [uploads[0], uploads.length];
  toast(
    n > 1
      ? t(plural("{n} upload removed.", "{n} uploads removed."), { n })
      : t("Upload of “{name}” cancelled.", { name }),
    undo,
  );
  processQueue();
}

/** Remove finished uploads from the list. */
export function clearFinished(): void {
  removeFromList(getUploads().filter(({ state }) => state === "done"));
}

/** Discard partial uploads, both in the browser and on the server. */
function discard(uploads: readonly Upload[]): void {
  deleteRecords(uploads.map(getUploadKey));
  const transmit = createTransmit(new AbortController().signal);
  for (const { url } of uploads) if (url) cancelTus(url, transmit).catch(() => {});
  for (const upload of uploads) upload.batch.rules?.end(upload);
}
