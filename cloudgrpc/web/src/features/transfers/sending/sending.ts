/** Upload a single file of any size, and save its progress. */
import { account } from "../../../lib/session.ts";
import { copyExistingContent } from "../contents/deduplication.ts";
import { notifyChanged, pace, speed } from "../list.ts";
import { dirname } from "../names.ts";
import { loadRecord, saveRecords, TAB_ID, type UploadRecord, withTabLock } from "../resuming/saved_uploads.ts";
import { FILE_COST } from "../summary.ts";
import type { Upload } from "../upload.ts";
import { getModifiedNs } from "./file_time.ts";
import { createTransmit, type Transmit } from "./transmit.ts";
import { sendFile, type StoredFile } from "./tus.ts";

/**
 * Upload a file and return the stored result.
 *
 * Raises: ApiError, or the abort reason of `signal`.
 */
export async function sendUpload(upload: Upload, signal: AbortSignal): Promise<StoredFile> {
  const parentId = await upload.batch.folders.idOf(dirname(upload.path));
  const { rules } = upload.batch;
  if (rules && !upload.isReady) {
    const there = await rules.ready(upload, parentId);
    if (there) return there;
    upload.isReady = true;
  }
  const stored = await withTabLock(`upload ${upload.requestId}`, signal, async () => {
    const byOtherTab = !rules && (await loadRecord(getUploadKey(upload)))?.stored;
    if (byOtherTab) return byOtherTab;
    const copied = upload.mayBeKnown && await copyExistingContent(upload, parentId, signal);
    if (copied) return copied;
    const transmit = rules?.meter(createTransmit(signal)) ?? createTransmit(signal);
    return await sendContent(upload, parentId, transmit);
  });
  pace.add(FILE_COST);
  return stored;
}

/** Return the key of an upload's saved record in this browser. */
export function getUploadKey({ batch, fingerprint }: Upload): string {
  return [account.value?.userId, batch.target.folderId, fingerprint].join(" ");
}

export function toRecord(upload: Upload): UploadRecord {
  const { batch, file, path, name, fingerprint, requestId, expectedVersion, url, stored } = upload;
  return {
    key: getUploadKey(upload),
    userId: account.value?.userId ?? "",
    tab: TAB_ID,
    folderId: batch.target.folderId,
    folderPath: batch.target.path,
    path,
    name,
    size: file.size,
    time: file.lastModified,
    fingerprint,
    requestId,
    expectedVersion,
    url,
    stored,
    at: Date.now(),
  };
}

async function sendSmall(upload: Upload, parent: string, transmit: Transmit): Promise<StoredFile> {
  const { file, name, requestId, expectedVersion } = upload;
  const query = new URLSearchParams({ parent, name, request_id: requestId, modified_ns: getModifiedNs(file) ?? "" });
  query.set("only_if_changed", "1");
  if (expectedVersion !== undefined) query.set("expected_version", String(expectedVersion));
  const answer = await transmit("PUT", `/files?${query}`, {
    headers: { "Content-Type": file.type || "application/octet-stream" },
    body: file,
    onSent: (bytes) => updateProgress(upload, 0, bytes),
  });
  return await answer.json();
}

function sendContent(upload: Upload, parentId: string, transmit: Transmit): Promise<StoredFile> {
  const { file: content, name, fingerprint, expectedVersion, url } = upload;
  const modifiedNs = getModifiedNs(content);
  const file = { content, name, parentId, mime: content.type, modifiedNs, fingerprint, expectedVersion, url };
  return sendFile(file, transmit, {
    begun: (url) => {
      upload.url = url;
      saveRecords([toRecord(upload)]);
    },
    moved: (kept, sent) => updateProgress(upload, kept, sent),
  }, (measured) => sendSmall(upload, parentId, measured));
}

function updateProgress(upload: Upload, kept: number, sent: number): void {
  const left = sent - Math.max(kept, upload.sent);
  if (left > 0) {
    speed.add(left);
    pace.add(left);
  }
  if (kept > upload.kept) upload.tries = 0;
  upload.kept = kept;
  upload.sent = sent;
  notifyChanged();
}
