/**
 * Upload a file in pieces using tus 1.0 (https://tus.io/protocols/resumable-upload), so that data the server has
 * confirmed doesn't have to be sent again.
 */
import { isError } from "../../../lib/api.ts";
import { CHUNK_BYTES, type PieceSizer, pieceSizer, PieceTooLargeError } from "./piece_size.ts";
import type { Transmit } from "./transmit.ts";

export interface StoredFile {
  fileId: string;
  version: number;
}

export interface TusFile {
  content: Blob;
  name: string;
  parentId: string;
  mime: string;
  modifiedNs?: string | undefined;
  fingerprint: string;
  /** 0 if there must be no existing file with this name. */
  expectedVersion?: number | undefined;
  /** The URL at which the upload is created. Defaults to the user's own drive. */
  endpoint?: string;
  /** The upload's URL on the server, if it has started. */
  url?: string | undefined;
}

export interface Progress {
  /** Called when the upload has been created and has a URL. */
  begun(url: string): void;
  /** Called on progress. `kept` is the bytes the server has confirmed, and `sent` also includes bytes in transit. */
  moved(kept: number, sent: number): void;
}

export const TUS_HEADERS = { "Tus-Resumable": "1.0.0" };

/**
 * Upload a file with `sendWhole` if it fits in one request, or in pieces if it doesn't. Call it again to resume on
 * failure.
 */
export async function sendFile<T>(
  file: TusFile,
  transmit: Transmit,
  progress: Progress,
  sendWhole: (transmit: Transmit) => Promise<T>,
  sizer = pieceSizer,
): Promise<StoredFile | T> {
  const measured = sizer.measure(transmit);
  while (!file.url && sizer.fitsOneRequest(file.content)) {
    try {
      return await sendWhole(measured);
    } catch (error) {
      if (!(error instanceof PieceTooLargeError)) throw error;
    }
  }
  return await sendByTus(file, measured, progress, sizer);
}

/** Send the data the server doesn't have yet, and return the stored file. */
async function sendByTus(
  file: TusFile,
  transmit: Transmit,
  progress: Progress,
  sizer: PieceSizer,
): Promise<StoredFile> {
  let { url = "" } = file;
  let answer = url ? await fetchUploadStatus(url, transmit) : undefined;
  if (!answer) {
    answer = await createUpload(file, transmit);
    url = answer.headers.get("Location") ?? "";
    progress.begun(url);
  }
  // The first piece is at most one chunk, because that's all that a backup checks against its daily limit.
  for (let maxBytes = CHUNK_BYTES;; maxBytes = Infinity) {
    const stored = parseStoredFile(answer);
    const offset = Number(answer.headers.get("Upload-Offset"));
    progress.moved(offset, offset);
    if (stored) return stored;
    const sendUpTo = (end: number) =>
      transmit("PATCH", url, {
        headers: { ...TUS_HEADERS, "Upload-Offset": String(offset), "Content-Type": "application/offset+octet-stream" },
        body: file.content.slice(offset, end),
        onSent: (bytes) => progress.moved(offset, offset + bytes),
      });
    answer = await sendPiece(sendUpTo, offset, () => sizer.chooseEnd(offset, file.content.size, maxBytes));
  }
}

/** Send the piece that starts at `offset`. If it's rejected because of its length, try another length. */
async function sendPiece(
  sendUpTo: (end: number) => Promise<Response>,
  offset: number,
  chooseEnd: () => number,
): Promise<Response> {
  const end = chooseEnd();
  const chunkEnd = offset - offset % CHUNK_BYTES + CHUNK_BYTES;
  try {
    return await sendUpTo(end);
  } catch (error) {
    if (error instanceof PieceTooLargeError) return await sendPiece(sendUpTo, offset, chooseEnd);
    if (!isError(error, "too_many_slow") || end >= chunkEnd) throw error;
    // The server only keeps incomplete chunks for a limited number of uploads, but always accepts a whole one.
    return await sendUpTo(chunkEnd).catch((next) => Promise.reject(next instanceof PieceTooLargeError ? error : next));
  }
}

/** Cancel an upload to free its storage. */
export async function cancelTus(url: string, transmit: Transmit): Promise<void> {
  await transmit("DELETE", url, { headers: TUS_HEADERS });
}

/** Ask the server how much of an upload it has. Returns undefined if the upload no longer exists. */
async function fetchUploadStatus(url: string, transmit: Transmit): Promise<Response | undefined> {
  try {
    return await transmit("HEAD", url, { headers: TUS_HEADERS });
  } catch (error) {
    if (/^(http_(404|409|410)|upload_(unknown|ended))$/.test((error as { code?: string }).code ?? "")) return undefined;
    throw error;
  }
}

/** Create an upload. If the same file has an unfinished upload, the server returns that instead. */
function createUpload(file: TusFile, transmit: Transmit): Promise<Response> {
  const about: [string, string][] = [
    ["filename", file.name],
    ["parent", file.parentId],
    ["mime", file.mime],
    ["modified_ns", file.modifiedNs ?? ""],
    ["fingerprint", file.fingerprint],
    ["expected_version", String(file.expectedVersion ?? "")],
    ["only_if_changed", "1"],
  ];
  const metadata = about.filter(([, value]) => value).map(([name, value]) => `${name} ${base64(value)}`);
  return transmit("POST", file.endpoint ?? "/uploads", {
    headers: { ...TUS_HEADERS, "Upload-Length": String(file.content.size), "Upload-Metadata": metadata.join(",") },
  });
}

function parseStoredFile(answer: Response): StoredFile | undefined {
  const fileId = answer.headers.get("Cloudgrpc-File-Id");
  return fileId ? { fileId, version: Number(answer.headers.get("Cloudgrpc-Version")) } : undefined;
}

function base64(text: string): string {
  return btoa(String.fromCharCode(...new TextEncoder().encode(text)));
}
