/** Sum up a list of uploads. */
import type { Upload } from "./upload.ts";

/** What a file costs besides its bytes, so that a thousand small ones count, too. */
export const FILE_COST = 50_000;

export interface Summary {
  all: number;
  done: number;
  failed: number;
  paused: number;
  full: number;
  held: number;
  /** Uploads that go on without anybody's help, and how many of them are sent now. */
  active: number;
  running: number;
  /** How much the server has, and how much has left, from 0 to 1. */
  kept: number;
  sent: number;
  /** What has still to leave, in bytes and `FILE_COST`. */
  left: number;
  /** The size of what waits for storage. */
  fullBytes: number;
}

export function summarize(uploads: Iterable<Pick<Upload, "state" | "kept" | "sent" | "file">>): Summary {
  const sum = { all: 0, done: 0, failed: 0, paused: 0, full: 0, held: 0, active: 0, running: 0, fullBytes: 0 };
  let [cost, kept, sent] = [0, 0, 0];
  for (const { state, file, ...bytes } of uploads) {
    const isDone = state === "done";
    sum.all++;
    if (isDone || state === "failed" || state === "paused" || state === "full" || state === "held") sum[state]++;
    else sum.active++;
    if (state === "running") sum.running++;
    if (state === "full") sum.fullBytes += file.size - bytes.kept;
    cost += file.size + FILE_COST;
    kept += isDone ? file.size + FILE_COST : bytes.kept;
    sent += isDone ? file.size + FILE_COST : Math.max(bytes.sent, bytes.kept);
  }
  return { ...sum, kept: kept / (cost || 1), sent: sent / (cost || 1), left: cost - sent };
}

const ORDER = ["running", "failed", "full", "paused", "waiting", "preparing", "held", "done"];

/** Return the uploads worth seeing, first those that move or need somebody, and the latest of those that are done. */
export function worthSeeing<T extends Pick<Upload, "state" | "id">>(uploads: readonly T[], limit: number): T[] {
  const groups = new Map<string, T[]>(ORDER.map((state) => [state, []]));
  for (const upload of uploads) groups.get(upload.state)?.push(upload);
  groups.get("done")?.reverse();
  return [...groups.values()].flat().slice(0, limit);
}
