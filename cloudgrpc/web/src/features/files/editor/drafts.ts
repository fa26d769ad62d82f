/** The text that a person edits: read from a file, kept by the browser until it is saved, and saved. */
import { bodyOf, bytesAt, call, isError, send } from "../../../lib/api.ts";
import { inDrafts } from "../../../lib/database.ts";
import { numbered } from "../../../lib/free_names.ts";
import { contentUrl, type Entry, foundEntry } from "../entries.ts";
import { decode, encode, TEXT_BYTES, textFileOf, type TextForm } from "../preview/text.ts";
import { isEditable } from "../preview/views.ts";

export interface Draft {
  /** The ID of the file. */
  key: string;
  name: string;
  mime: string;
  /** The version that the person began with, and its text. */
  version: number;
  saved: string;
  text: string;
  form: TextForm;
  /** The texts of saves that got no answer. One of them may have arrived. */
  unanswered: string[];
}

export type Refusal = "read-only" | "large" | "no text" | "encoding";

const MAX_UNANSWERED = 5;
const MAX_COPIES = 100;

/** Return the draft that this browser has of a file, or else a new one. Raises: ApiError. */
export async function openDraft(fileId: string): Promise<Draft | Refusal> {
  const kept = await keptDraft(fileId);
  if (kept) return kept;
  const entry = await present(fileId);
  if (entry.parent.permission === "read") return "read-only";
  if (entry.size > TEXT_BYTES) return "large";
  const file = isEditable(entry) && textFileOf(await bytesAt(contentUrl(entry)));
  if (!file) return "no text";
  if (!file.isWritable) return "encoding";
  const { name, mime, version } = entry;
  const { text, form } = file;
  return { key: fileId, name, mime, version, saved: text, text, form, unanswered: [] };
}

export function keptDraft(fileId: string): Promise<Draft | undefined> {
  return inDrafts("readonly", (store) => store.get(fileId));
}

export function isUnsaved({ text, saved, unanswered }: Draft): boolean {
  return text !== saved || unanswered.length > 0;
}

/** Keep a draft while it has changes. Returns false if this browser cannot. */
export async function keepDraft(draft: Draft): Promise<boolean> {
  if (isUnsaved(draft)) return !!await inDrafts("readwrite", (store) => store.put(draft));
  await inDrafts("readwrite", (store) => store.delete(draft.key));
  return true;
}

/** Return the draft as it must be kept before its text is sent. */
export function aboutToSend(draft: Draft): Draft {
  return { ...draft, unanswered: [...new Set([...draft.unanswered, draft.text])].slice(-MAX_UNANSWERED) };
}

/**
 * Save the text as the version after `draft.version`, and return the new number. If somebody has changed the text
 * meanwhile, save nothing and return the file as it is now. Raises: ApiError.
 */
export async function saveVersion(draft: Draft): Promise<number | Entry> {
  try {
    // With a file in the place of the folder, the upload finds it even after a rename or a move.
    return (await put(draft.key, draft.name, draft.version, bytesOf(draft), draft.mime)).version;
  } catch (error) {
    if (!isError(error, "version_moved")) throw error;
  }
  const now = await present(draft.key);
  const text = now.size <= Math.max(TEXT_BYTES, 2 * bytesOf(draft).length) && decode(await bytesAt(contentUrl(now)));
  const isOwn = [draft.saved, ...draft.unanswered].some((known) => known === text);
  return isOwn && now.version !== draft.version ? saveVersion({ ...draft, version: now.version }) : now;
}

/** Save the text as a new file under a free name, and return that file. Raises: ApiError. */
export async function saveCopy(draft: Draft, folderId: string): Promise<Entry> {
  for (let number = 1;; number++) {
    try {
      const name = number > 1 ? numbered(draft.name, number) : draft.name;
      return await present((await put(folderId, name, 0, bytesOf(draft), draft.mime)).fileId);
    } catch (error) {
      if (!isTaken(error) || number === MAX_COPIES) throw error;
    }
  }
}

/** Create an empty file, and return its ID. Raises: ApiError. */
export async function createEmpty(folderId: string, name: string): Promise<string> {
  return (await put(folderId, name, 0, new Uint8Array(), "")).fileId;
}

/** Whether a new file was refused because its name exists. */
export function isTaken(error: unknown): boolean {
  return isError(error, "version_moved") || isError(error, "name_taken");
}

function bytesOf({ text, form }: Draft): Uint8Array<ArrayBuffer> {
  return encode(text, form)!; // the editor has checked the letters
}

async function present(fileId: string): Promise<Entry> {
  return foundEntry(await call("FileService/ResolvePath", { folderId: fileId }));
}

async function put(parent: string, name: string, version: number, body: Uint8Array<ArrayBuffer>, mime: string) {
  const query = new URLSearchParams({ parent, name, expected_version: String(version) });
  if (version) query.set("only_if_changed", "1");
  const headers = { "Content-Type": /^[ -~]+$/.test(mime) ? mime : "application/octet-stream" };
  return bodyOf<{ fileId: string; version: number }>(await send(`/files?${query}`, { method: "PUT", headers, body }));
}
