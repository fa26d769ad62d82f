/** One file on its way to the server. */
import { randomId } from "../../lib/random.ts";
import type { Folders } from "./folders.ts";
import { nameOf } from "./names.ts";
import { fingerprintOf } from "./resuming/fingerprint.ts";
import type { Stored, Transmit } from "./sending/tus.ts";

export interface UploadItem {
  file: File;
  /** Its place below the target: "sub/dir/name". */
  path: string;
  /** Read the file's state on the disk again, where the browser can. */
  renew?: () => Promise<File>;
}

export interface Target {
  folderId: string;
  /** The address of the folder's page. */
  path: string;
}

/** What was given at once, for one folder. */
export interface Batch {
  target: Target;
  folders: Folders;
  rules?: Rules;
}

/** How the uploads of a backup go. */
export interface Rules {
  /** Return what an upload must wait for, or "" if it may start. */
  holdUp(upload: Upload): string;
  /** Give an upload its content and a free name. Returns the stored file if nothing needs to be sent after all. */
  ready(upload: Upload, folderId: string): Promise<Stored | undefined>;
  /** Return a way to send that counts the bytes. It raises `Held` for a request that must wait. */
  meter(transmit: Transmit): Transmit;
  /** The upload is done, or was removed. */
  end(upload: Upload): void;
}

export class Held extends Error {}

/** The file on this device, of which an upload may be a smaller copy. */
export interface Original {
  mark: string;
  size: number;
  checksum?: string | undefined;
}

export type State =
  /** Its place on the server is being looked at. */
  | "preparing"
  | "waiting"
  | "running"
  | "paused"
  /** Waits until there is storage for it. */
  | "full"
  /** Waits until its rules allow it. */
  | "held"
  | "failed"
  | "done";

export interface Upload {
  id: number;
  batch: Batch;
  file: File;
  renew?: (() => Promise<File>) | undefined;
  /** Its place below the target, as it was given. */
  path: string;
  /** What it is called on the server. */
  name: string;
  fingerprint: string;
  /** By this the server recognizes a repeated request. */
  requestId: string;
  /** 0 if no file may have its name yet; undefined for any version. */
  expectedVersion: number | undefined;
  /** Whether it must have a request of its own. */
  isAlone: boolean;
  /** Whether the drive may have its content already. */
  mayBeKnown?: boolean;
  /** Whether its rules have given it its content and name. */
  isReady?: boolean;
  original?: Original;
  /** The address of a large upload that has begun. */
  url: string | undefined;
  state: State;
  /** Bytes that the server has confirmed, and those that have left. */
  kept: number;
  sent: number;
  /** How often it failed without progress. */
  tries: number;
  retryAt: number;
  error?: unknown;
  stored?: Stored;
  stop?: AbortController;
}

let count = 0;

export function newUpload({ file, path, renew }: UploadItem, batch: Batch): Upload {
  return {
    id: ++count,
    batch,
    file,
    renew,
    path,
    name: nameOf(path),
    fingerprint: fingerprintOf({ path, size: file.size, time: file.lastModified }),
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

/** Whether an upload still has something to do without anybody's help. */
export function isActive({ state }: Upload): boolean {
  return state === "preparing" || state === "waiting" || state === "running";
}

/** Whether it goes to the person's own drive, whose storage they can make free or buy. */
export function isOwn({ target }: Batch): boolean {
  return !target.path.startsWith("/shared");
}
