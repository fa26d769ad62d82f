/** Types and helpers for a single file upload. */
import { randomId } from "../../lib/random.ts";
import type { Folders } from "./folders.ts";
import { basename } from "./names.ts";
import { fileFingerprint } from "./resuming/fingerprint.ts";
import type { Transmit } from "./sending/transmit.ts";
import type { StoredFile } from "./sending/tus.ts";

export interface UploadItem {
  file: File;
  /** The path relative to the target, such as "sub/dir/name". */
  path: string;
  /** Get the file's current state from disk, if the browser supports it. */
  renew?: () => Promise<File>;
}

export interface Target {
  folderId: string;
  /** The URL path of the folder's page. */
  path: string;
  /** Only set for a new version, where `folderId` is the file's own ID. */
  replaces?: {
    name: string;
    /** Return the version to replace, or undefined to cancel. This is asked again on every retry. */
    confirmVersion: () => Promise<number | undefined>;
  };
}

/** Files that were added together, for one target folder. */
export interface Batch {
  target: Target;
  folders: Folders;
  rules?: UploadRules;
}

/** Hooks that control a backup's uploads. */
export interface UploadRules {
  /** Return the reason an upload has to wait, or "" if it can start. */
  holdUp(upload: Upload): string;
  /** Set an upload's content and an unused name. Returns the stored file if there turns out to be nothing to send. */
  ready(upload: Upload, folderId: string): Promise<StoredFile | undefined>;
  /** Wrap `transmit` to count the bytes sent. The wrapper throws `UploadHeldError` if a request has to wait. */
  meter(transmit: Transmit): Transmit;
  /** Called when the upload finishes or is removed. */
  end(upload: Upload): void;
}

export class UploadHeldError extends Error {}

/** The original file on this device. The upload may be a downscaled copy. */
export interface OriginalFile {
  mark: string;
  size: number;
  checksum?: string | undefined;
}

export type UploadState =
  /** Checking the destination on the server. */
  | "preparing"
  | "waiting"
  | "running"
  | "paused"
  /** Waiting for free storage. */
  | "full"
  /** Waiting until the batch's rules allow it to start. */
  | "held"
  | "failed"
  | "done";

export interface Upload {
  id: number;
  batch: Batch;
  file: File;
  renew?: (() => Promise<File>) | undefined;
  /** The original path, relative to the target. */
  path: string;
  /** The file's name on the server. */
  name: string;
  fingerprint: string;
  /** The ID that lets the server recognise a retried request. */
  requestId: string;
  /** 0 if there must be no existing file with this name, or undefined to accept any version. */
  expectedVersion: number | undefined;
  /** Whether the file must be sent in its own request. */
  isAlone: boolean;
  /** Whether the drive may already contain the same content. */
  mayBeKnown?: boolean;
  /** Whether the batch's rules have set the content and name. */
  isReady?: boolean;
  original?: OriginalFile;
  /** The URL of an upload that is sent in pieces, once it has started. */
  url: string | undefined;
  state: UploadState;
  /** The bytes that the server has confirmed, and the bytes sent. */
  kept: number;
  sent: number;
  /** The number of failures since the last progress. */
  tries: number;
  retryAt: number;
  error?: unknown;
  stored?: StoredFile;
  stop?: AbortController;
}

let lastUploadId = 0;

export function newUpload({ file, path, renew }: UploadItem, batch: Batch): Upload {
  return {
    id: ++lastUploadId,
    batch,
    file,
    renew,
    path,
    name: basename(path),
    fingerprint: fileFingerprint({ path, size: file.size, time: file.lastModified }),
    requestId: randomId(),
    expectedVersion: 0,
    isAlone: false,
    url: undefined,
    state: "preparing",
    kept: 0,
    sent: 0,
    tries: 0,
    retryAt: 0,
  };
}

/** Check whether an upload will continue without user action. */
export function isActive({ state }: Upload): boolean {
  return state === "preparing" || state === "waiting" || state === "running";
}

/** Check whether a batch goes to the user's own drive, where they can free up or buy storage. */
export function isOwnDrive({ target }: Batch): boolean {
  return !target.path.startsWith("/shared");
}
