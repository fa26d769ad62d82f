/** User actions on the upload list: pause, resume, retry and remove. */
import { isError } from "../../lib/api.ts";
import { plural, t } from "../../lib/language.ts";
import { randomId } from "../../lib/random.ts";
import { toast } from "../../ui/dialogs.tsx";
import { chooseAgain } from "./choosing/choosing.ts";
import { FileChanged } from "./failures.ts";
import { list, listed, unlist } from "./list.ts";
import { nameOf } from "./names.ts";
import { begin, halt, next } from "./queue.ts";
import { forget, remember } from "./resuming/memory.ts";
import { keyOf, rememberedOf } from "./sending/sending.ts";
import { transmitter } from "./sending/transmit.ts";
import { cancelTus } from "./sending/tus.ts";
import { newUpload, type Upload } from "./upload.ts";

const UNDO_MS = 9000; // slightly longer than the "Undo" toast is shown

export function pause(uploads: readonly Upload[]): void {
  for (const upload of uploads) {
    if (upload.state !== "running" && upload.state !== "waiting") continue;
    halt(upload);
    upload.state = "paused";
  }
  next();
}

export function resume(uploads: readonly Upload[]): void {
  for (const upload of uploads) if (upload.state === "paused") upload.state = "waiting";
  next();
}

/** Retry a failed upload, using the file's current content. */
export async function retry(upload: Upload): Promise<void> {
  const { batch, path, renew } = upload;
  let again = upload;
  if (upload.error instanceof FileChanged) {
    const file = await renew?.().catch(() => undefined) ?? await chooseAgain(upload.name);
    if (!file) return;
    discard([upload]);
    again = newUpload({ file, path, renew }, batch);
    unlist([upload]);
    list([again]);
  } else if (isError(upload.error, "version_moved") && !batch.rules) {
    discard([upload]);
    Object.assign(upload, {
      name: nameOf(path),
      expectedVersion: 0,
      requestId: randomId(),
      url: undefined,
      kept: 0,
      sent: 0,
    });
  }
  Object.assign(again, { state: "preparing", tries: 0, retryAt: 0 });
  await forget([keyOf(again)]); // otherwise the name wouldn't be checked again
  await begin(batch, [again]);
}

/** Remove uploads from the list. The user can undo this for a few seconds. */
export function remove(uploads: readonly Upload[]): void {
  for (const upload of uploads) {
    halt(upload);
    upload.state = "paused";
  }
  unlist(uploads);
  forget(uploads.map(keyOf));
  const timer = setTimeout(() => discard(uploads), UNDO_MS);
  const undo = () => {
    clearTimeout(timer);
    remember(uploads.map(rememberedOf));
    list([...uploads]);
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
  next();
}

/** Remove finished uploads from the list. */
export function clear(): void {
  unlist(listed().filter(({ state }) => state === "done"));
}

/** Discard partial uploads, both in the browser and on the server. */
function discard(uploads: readonly Upload[]): void {
  forget(uploads.map(keyOf));
  const transmit = transmitter(new AbortController().signal);
  for (const { url } of uploads) if (url) cancelTus(url, transmit).catch(() => {});
  for (const upload of uploads) upload.batch.rules?.end(upload);
}
