/** Record on the server which of this device's photos were uploaded, so that backups don't read or send them again. */
import { call, type Requests } from "../../../lib/api.ts";
import { isPhoto } from "../../../lib/kinds.ts";
import { withRetries } from "../sending/retries.ts";
import type { StoredFile } from "../sending/tus.ts";
import type { Upload } from "../upload.ts";
import { MAX_FILES_PER_REQUEST } from "./deduplication.ts";
import { runInWorker } from "./worker_client.ts";

const unrecorded: NonNullable<Requests["UploadService/RecordBackup"]["files"]> = [];
let recording = Promise.resolve();

/** Record a finished upload. If this fails, the next backup will match the file by its checksum. */
export async function recordOriginal({ file, original }: Upload, stored: StoredFile): Promise<void> {
  const mark = original?.mark ?? (isPhoto(file) && await runInWorker("mark", file).catch(() => ""));
  if (!mark) return;
  const about = { mark, size: String(original?.size ?? file.size), checksum: original?.checksum };
  unrecorded.push({ file: about, fileId: stored.fileId, version: stored.version });
  await (recording = recording.then(recordNextBatch));
}

async function recordNextBatch(): Promise<void> {
  const files = unrecorded.splice(0, MAX_FILES_PER_REQUEST);
  if (files.length) await withRetries(() => call("UploadService/RecordBackup", { files })).catch(() => {});
}
