/** Decide how an upload recovers from an error. */
import { ApiError } from "../../../lib/api.ts";

export type Recovery =
  /** Wait for the connection. */
  | { how: "offline" }
  /** Retry automatically after a delay. */
  | { how: "later"; afterS: number }
  /** Wait for free storage. */
  | { how: "full" }
  /** The user has to decide what to do. */
  | { how: "failed" };

/** Server errors that are usually temporary. */
const TRANSIENT_ERRORS = new Set([
  "call_too_slow",
  "copies_unreachable",
  "database_unavailable",
  "gateway_stopping",
  "node_unavailable",
  "nodes_too_few",
  "part_size_wrong",
  "peer_silent",
  "quorum_missed",
  "too_many_calls",
  "too_many_slow",
  "too_much_deleted",
  "upload_busy",
  "upload_ended",
  "upload_in_use",
  "upload_moved",
  "upload_size_wrong",
  "upload_unfinished",
  "upload_unknown",
]);
const MAX_RETRIES = 6;
const MAX_BACKOFF_S = 30;

/** Choose how to recover from an error. `tries` counts the earlier failures since the last progress. */
export function chooseRecovery(error: unknown, tries: number): Recovery {
  if (!(error instanceof ApiError)) return { how: "failed" };
  if (error.isOffline) return { how: "offline" };
  if (error.code === "quota_exceeded") return { how: "full" };
  const isPassing = error.code === "overloaded" || (TRANSIENT_ERRORS.has(error.code) && tries < MAX_RETRIES);
  if (!isPassing) return { how: "failed" };
  return { how: "later", afterS: Math.max(error.retryAfterS, Math.min(MAX_BACKOFF_S, 2 ** tries)) };
}
