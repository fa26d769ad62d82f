/** One file on its way to the server. */
import { randomId } from "../../lib/random.ts";
import type { Folders } from "./folders.ts";
import { nameOf } from "./names.ts";
import { fingerprintOf } from "./resuming/fingerprint.ts";
import type { Stored } from "./sending/tus.ts";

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
}

export type State =
  /** Its place on the server is being looked at. */
  | "preparing"
  | "waiting"
  | "running"
  | "paused"
  /** Waits until there is storage for it. */
  | "full"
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
