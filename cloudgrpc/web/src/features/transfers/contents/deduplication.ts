/** Skip uploading content that's already in the user's drive, by asking the server to copy it instead. */
import { call } from "../../../lib/api.ts";
import { uploadMetadata } from "../sending/metadata.ts";
import type { StoredFile } from "../sending/tus.ts";
import type { Upload } from "../upload.ts";
import { runInWorker } from "./worker_client.ts";

const MIN_BYTES = 32 << 10; // uploading a smaller file is faster than the two requests needed to skip it
// smaller files in a batch often share a size by chance, and are faster sent in a group
const MIN_BATCH_DUPLICATE_BYTES = 256 << 10;
export const MAX_FILES_PER_REQUEST = 500; // files per request

/** Return the upload sizes that match the size of a stored file. Raises: ApiError. */
export async function findStoredSizes(uploads: Upload[]): Promise<Set<number>> {
  const sizes = [...new Set(uploads.map(({ file }) => file.size))].filter((size) => size >= MIN_BYTES);
  const known = new Set<number>();
  for (let start = 0; start < sizes.length; start += MAX_FILES_PER_REQUEST) {
    const contents = sizes.slice(start, start + MAX_FILES_PER_REQUEST).map((size) => ({ size: String(size) }));
    const { found = [] } = await call("UploadService/FindContents", { contents });
    found.forEach((isFound, at) => isFound && known.add(sizes[start + at]));
  }
  return known;
}

/** Flag the uploads worth hashing: those whose size matches a stored file or an earlier upload in the list. */
export function flagPossibleDuplicates(uploads: Upload[], storedSizes: Set<number>): void {
  const known = new Set(storedSizes);
  for (const upload of uploads) {
    if (known.has(upload.file.size)) upload.mayBeKnown = upload.isAlone = true;
    if (upload.file.size >= MIN_BATCH_DUPLICATE_BYTES) known.add(upload.file.size);
  }
}

/**
 * Ask the server to copy existing content. Returns the stored file, or undefined if it has to be uploaded.
 *
 * Raises: ApiError.
 */
export async function copyExistingContent(
  upload: Upload,
  parentId: string,
  signal: AbortSignal,
): Promise<StoredFile | undefined> {
  const checksum = await runInWorker("checksum", upload.file).catch(() => undefined);
  signal.throwIfAborted();
  const { fileId, version = 1 } = checksum
    ? await call("UploadService/CopyContent", { metadata: uploadMetadata(upload, parentId), checksum })
    : {};
  upload.mayBeKnown = false;
  return fileId ? { fileId, version } : undefined;
}
