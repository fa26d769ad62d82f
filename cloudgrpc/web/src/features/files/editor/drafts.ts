/** Text editor drafts: loading them from files, storing them in the browser while unsaved, and saving them. */
import { call, fetchBytes, isError, readJson, send } from "../../../lib/api.ts";
import { inDrafts } from "../../../lib/database.ts";
import { isGatewayError } from "../../../lib/errors.ts";
import { numberedName } from "../../../lib/free_names.ts";
import { account, refreshAccount } from "../../../lib/session.ts";
import { getCacheOwner, getDraftKey, requestPersistentStorage } from "../../../lib/unsaved_work.ts";
import { contentUrl, type Entry, fromFoundEntry } from "../entries.ts";
import { decode, decodeTextFile, encode, MAX_TEXT_BYTES, type TextFormat } from "../preview/text.ts";
import { isEditable } from "../preview/views.ts";

export interface Draft {
  /** The ID of the file. */
  key: string;
  name: string;
  mime: string;
  /** The version that the user started editing, and its text. */
  version: number;
  saved: string;
  text: string;
  form: TextFormat;
  /** The text of each save request that got no response. One of them may have reached the server. */
  unanswered: string[];
}

export type NotEditableReason = "read-only" | "large" | "no text" | "encoding";

const MAX_UNANSWERED = 5;
const MAX_COPIES = 100;

/** Return this browser's stored draft for a file, or start a new one. Raises: ApiError. */
export async function openDraft(fileId: string): Promise<Draft | NotEditableReason> {
  const kept = await getStoredDraft(fileId);
  if (kept) return kept;
  const entry = await fetchEntry(fileId);
  if (entry.parent.permission === "read") return "read-only";
  if (entry.size > MAX_TEXT_BYTES) return "large";
  const file = isEditable(entry) && decodeTextFile(await fetchBytes(contentUrl(entry)));
  if (!file) return "no text";
  if (!file.isWritable) return "encoding";
  const { name, mime, version } = entry;
  const { text, form } = file;
  return { key: fileId, name, mime, version, saved: text, text, form, unanswered: [] };
}

export async function getStoredDraft(fileId: string): Promise<Draft | undefined> {
  // Until the account has loaded, we don't know whose drafts are whose.
  if (!account.peek() && await inDrafts("readonly", (store) => store.count())) {
    await refreshAccount().catch((error) => isGatewayError(error) && Promise.reject(error));
  }
  return readDraft(fileId);
}

async function readDraft(fileId: string): Promise<Draft | undefined> {
  for (const key of [fileId, getDraftKey(fileId)]) {
    const stored = await inDrafts<Draft & { userId?: string } | undefined>("readonly", (store) => store.get(key));
    if (!stored) continue;
    delete stored.userId;
    return { ...stored, key: fileId };
  }
}

export function isUnsaved({ text, saved, unanswered }: Draft): boolean {
  return text !== saved || unanswered.length > 0;
}

/** Store a draft if it has unsaved changes, or delete it otherwise. Return false if the browser can't store it. */
export async function storeDraft(draft: Draft): Promise<boolean> {
  if (isUnsaved(draft)) requestPersistentStorage();
  // Record the owner now, because a full phone may reject that write when someone else signs in.
  const userId = account.peek()?.userId ?? getCacheOwner();
  const key = userId ? getDraftKey(draft.key, userId) : draft.key;
  const storedKey = await inDrafts("readwrite", (store) => {
    store.delete(draft.key);
    return isUnsaved(draft) ? store.put({ ...draft, key, userId }) : void store.delete(key);
  });
  return !!storedKey || !isUnsaved(draft);
}

/** Return the draft with its text added to `unanswered`. Store the result before sending the text. */
export function recordPendingSave(draft: Draft): Draft {
  return { ...draft, unanswered: [...new Set([...draft.unanswered, draft.text])].slice(-MAX_UNANSWERED) };
}

/**
 * Save the text as the version after `draft.version`, and return the new version number.
 *
 * If someone has changed the text in the meantime, save nothing and return the file's current entry. Raises: ApiError.
 */
export async function saveVersion(draft: Draft): Promise<number | Entry> {
  try {
    // Passing the file's ID as the parent lets the upload find the file even if it has been renamed or moved.
    return (await putFile(draft.key, draft.name, draft.version, encodeDraft(draft), draft.mime)).version;
  } catch (error) {
    if (!isError(error, "version_moved")) throw error;
  }
  const now = await fetchEntry(draft.key);
  const text = now.size <= Math.max(MAX_TEXT_BYTES, 2 * encodeDraft(draft).length) &&
    decode(await fetchBytes(contentUrl(now)));
  const isOwn = [draft.saved, ...draft.unanswered].some((known) => known === text);
  return isOwn && now.version !== draft.version ? saveVersion({ ...draft, version: now.version }) : now;
}

/** Save the text as a new file with an unused name, and return that file. Raises: ApiError. */
export async function saveCopy(draft: Draft, folderId: string): Promise<Entry> {
  for (let number = 1;; number++) {
    try {
      const name = number > 1 ? numberedName(draft.name, number) : draft.name;
      return await fetchEntry((await putFile(folderId, name, 0, encodeDraft(draft), draft.mime)).fileId);
    } catch (error) {
      if (!isNameTaken(error) || number === MAX_COPIES) throw error;
    }
  }
}

/** Create an empty file, and return its ID. Raises: ApiError. */
export async function createEmptyFile(folderId: string, name: string): Promise<string> {
  return (await putFile(folderId, name, 0, new Uint8Array(), "")).fileId;
}

/** Return whether a new file was rejected because its name already exists. */
export function isNameTaken(error: unknown): boolean {
  return isError(error, "version_moved") || isError(error, "name_taken");
}

function encodeDraft({ text, form }: Draft): Uint8Array<ArrayBuffer> {
  return encode(text, form)!; // The editor has already checked that every character can be encoded.
}

async function fetchEntry(fileId: string): Promise<Entry> {
  return fromFoundEntry(await call("FileService/ResolvePath", { folderId: fileId }));
}

async function putFile(parent: string, name: string, version: number, body: Uint8Array<ArrayBuffer>, mime: string) {
  const query = new URLSearchParams({ parent, name, expected_version: String(version) });
  if (version) query.set("only_if_changed", "1");
  const headers = { "Content-Type": /^[ -~]+$/.test(mime) ? mime : "application/octet-stream" };
  return readJson<{ fileId: string; version: number }>(await send(`/files?${query}`, { method: "PUT", headers, body }));
}
