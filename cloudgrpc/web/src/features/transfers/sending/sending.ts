/** Upload a single file of any size, and save its progress. */
import { account } from "../../../lib/session.ts";
import { copyKnown } from "../contents/deduplication.ts";
import { pace, speed, touch } from "../list.ts";
import { folderOf } from "../names.ts";
import { alone, recallOne, remember, type Remembered, TAB } from "../resuming/memory.ts";
import { FILE_COST } from "../summary.ts";
import type { Upload } from "../upload.ts";
import { modifiedNsOf } from "./file_time.ts";
import { isSmall } from "./scheduling.ts";
import { transmitter } from "./transmit.ts";
import { sendByTus, type Stored, type Transmit } from "./tus.ts";

/**
 * Upload a file and return the stored result.
 *
 * Raises: ApiError, or the abort reason of `signal`.
 */
export async function sendUpload(upload: Upload, signal: AbortSignal): Promise<Stored> {
  const parentId = await upload.batch.folders.idOf(folderOf(upload.path));
  const { rules } = upload.batch;
  if (rules && !upload.isReady) {
    const there = await rules.ready(upload, parentId);
    if (there) return there;
    upload.isReady = true;
  }
  const stored = await alone(`upload ${upload.requestId}`, signal, async () => {
    const byOtherTab = !rules && (await recallOne(keyOf(upload)))?.stored;
    if (byOtherTab) return byOtherTab;
    const copied = upload.mayBeKnown && await copyKnown(upload, parentId, signal);
    if (copied) return copied;
    const transmit = rules?.meter(transmitter(signal)) ?? transmitter(signal);
    return isSmall(upload.file.size)
      ? await put(upload, parentId, transmit)
      : await sendLarge(upload, parentId, transmit);
  });
  pace.add(FILE_COST);
  return stored;
}

/** Return the key of an upload's saved record in this browser. */
export function keyOf({ batch, fingerprint }: Upload): string {
  return [account.value?.userId, batch.target.folderId, fingerprint].join(" ");
}

export function rememberedOf(upload: Upload): Remembered {
  const { batch, file, path, name, fingerprint, requestId, expectedVersion, url, stored } = upload;
  return {
    key: keyOf(upload),
    userId: account.value?.userId ?? "",
    tab: TAB,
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

async function put(upload: Upload, parent: string, transmit: Transmit): Promise<Stored> {
  const { file, name, requestId, expectedVersion } = upload;
  const query = new URLSearchParams({ parent, name, request_id: requestId, modified_ns: modifiedNsOf(file) ?? "" });
  query.set("only_if_changed", "1");
  if (expectedVersion !== undefined) query.set("expected_version", String(expectedVersion));
  const answer = await transmit("PUT", `/files?${query}`, {
    headers: { "Content-Type": file.type || "application/octet-stream" },
    body: file,
    onSent: (bytes) => move(upload, 0, bytes),
  });
  return await answer.json();
}

function sendLarge(upload: Upload, parentId: string, transmit: Transmit): Promise<Stored> {
  const { file: content, name, fingerprint, expectedVersion, url } = upload;
  const modifiedNs = modifiedNsOf(content);
  const file = { content, name, parentId, mime: content.type, modifiedNs, fingerprint, expectedVersion, url };
  return sendByTus(file, transmit, {
    begun: (url) => {
      upload.url = url;
      remember([rememberedOf(upload)]);
    },
    moved: (kept, sent) => move(upload, kept, sent),
  });
}

function move(upload: Upload, kept: number, sent: number): void {
  const left = sent - Math.max(kept, upload.sent);
  if (left > 0) {
    speed.add(left);
    pace.add(left);
  }
  if (kept > upload.kept) upload.tries = 0;
  upload.kept = kept;
  upload.sent = sent;
  touch();
}
