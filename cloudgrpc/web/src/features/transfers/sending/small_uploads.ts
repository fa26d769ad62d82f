/** Upload many tiny files in one request. A thousand separate requests take a minute, but grouped they take seconds. */
import { ApiError, readJson, type Responses, send } from "../../../lib/api.ts";
import { loadMessages } from "../../../lib/language.ts";
import { FileChangedError } from "../failures.ts";
import { pace, speed } from "../list.ts";
import { dirname } from "../names.ts";
import { FILE_COST } from "../summary.ts";
import type { Upload } from "../upload.ts";
import { uploadMetadata } from "./metadata.ts";
import type { StoredFile } from "./tus.ts";

const MAX_FILES = 64;
const MAX_BYTES = 600 << 10; // the server accepts 1 MiB of JSON, and base64 adds a third
const MIN_BYTES = 16 << 10;
const MAX_FILE_SEND_S = 0.15;

/**
 * Return a group of uploads to send in one request, in order, starting with `first`.
 *
 * On a slow connection, only the smallest files are worth grouping, because base64 makes their content a third larger.
 */
export function chooseGroup(first: Upload, waiting: Iterable<Upload>, bytesPerS: number): Upload[] {
  const maxFileBytes = Math.min(MAX_BYTES / 4, Math.max(MIN_BYTES, bytesPerS * MAX_FILE_SEND_S));
  const isFit = (upload: Upload) => !upload.isAlone && upload.file.size <= maxFileBytes;
  const group = [first];
  if (!isFit(first)) return group;
  const limit = Math.min(MAX_BYTES, Math.max(maxFileBytes * 4, bytesPerS));
  let bytes = first.file.size;
  for (const upload of waiting) {
    if (group.length === MAX_FILES) break;
    if (upload === first || !isFit(upload) || bytes + upload.file.size > limit) continue;
    bytes += upload.file.size;
    group.push(upload);
  }
  return group;
}

/**
 * Upload a group of files in one request, and return the result for each.
 * Raises: ApiError if the whole request fails, so that no file's result is known.
 */
export async function sendGroup(uploads: Upload[], signal: AbortSignal): Promise<(StoredFile | Error)[]> {
  const packed = await Promise.all(uploads.map((upload) => encodeUpload(upload).catch((error: Error) => error)));
  const files = packed.filter((each) => !(each instanceof Error));
  const answer = files.length && await send("/api/FileService/UploadFiles", {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ files }),
    signal,
  });
  const { outcomes = [] } = answer ? await readJson<Responses["FileService/UploadFiles"]>(answer) : {};
  const bytes = uploads.reduce((sum, { file }) => sum + file.size, 0);
  speed.add(bytes);
  pace.add(bytes + uploads.length * FILE_COST);
  if (outcomes.some(({ fileId }) => !fileId)) await loadMessages("errors");
  return packed.map((each) => {
    if (each instanceof Error) return each;
    const { errorCode, message = "", facts, fileId, version = 1 } = outcomes.shift() ?? {};
    return fileId ? { fileId, version } : new ApiError(errorCode || "internal", message, JSON.parse(facts || "{}"));
  });
}

async function encodeUpload(upload: Upload): Promise<object> {
  const metadata = uploadMetadata(upload, await upload.batch.folders.idOf(dirname(upload.path)));
  return { metadata, content: await base64(upload.file) };
}

function base64(file: File): Promise<string> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result).replace(/^[^,]*,?/, ""));
    reader.onerror = () => reject(new FileChangedError());
    reader.readAsDataURL(file);
  });
}
