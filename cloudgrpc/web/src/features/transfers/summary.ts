/** Summarise a list of uploads. */
import type { Upload } from "./upload.ts";

/** The overhead per file, in bytes, so that a thousand small files also count towards progress. */
export const FILE_COST = 50_000;

export interface Summary {
  all: number;
  done: number;
  failed: number;
  paused: number;
  full: number;
  held: number;
  /** The number of uploads that continue without user action, and how many of them are being sent now. */
  active: number;
  running: number;
  /** The fraction that the server has confirmed and the fraction sent, from 0 to 1. */
  kept: number;
  sent: number;
  /** The bytes left to send, including `FILE_COST` for each file. */
  left: number;
  /** The bytes that are waiting for free storage. */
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

const DISPLAY_ORDER = ["running", "failed", "full", "paused", "waiting", "preparing", "held", "done"];

/**
 * Return the uploads to display: those running or needing attention first, then the rest.
 *
 * Finished uploads come last, newest first.
 */
export function visibleUploads<T extends Pick<Upload, "state" | "id">>(uploads: readonly T[], limit: number): T[] {
  const groups = new Map<string, T[]>(DISPLAY_ORDER.map((state) => [state, []]));
  for (const upload of uploads) groups.get(upload.state)?.push(upload);
  groups.get("done")?.reverse();
  return [...groups.values()].flat().slice(0, limit);
}
