/** Run an action on many files and report the outcome. */
import { ApiError, isError } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { t } from "../../../lib/language.ts";
import { refreshStorage } from "../../../lib/session.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { pausePolling, refresh } from "../browse/listing.ts";
import type { Entry } from "../entries.ts";

export interface BulkOutcome<T = Entry> {
  done: T[];
  failed: { entry: T; error: unknown }[];
}
export type BulkTask<T> = (entry: T) => Promise<unknown>;

const CONCURRENCY = 12; // Requests are small, so most of their time is network latency.
const PROGRESS_INTERVAL_MS = 1000;

/**
 * Run `work` on each entry, and collect the successes and failures.
 *
 * An error for one entry doesn't stop the others. If the connection or session is lost, the remaining entries fail
 * without being attempted.
 */
export async function runForEach<T>(entries: T[], work: BulkTask<T>, atOnce = CONCURRENCY): Promise<BulkOutcome<T>> {
  const outcome: BulkOutcome<T> = { done: [], failed: [] };
  const left = entries.values();
  const progress = () => toast(t("{done} of {all}", { done: outcome.done.length, all: entries.length }));
  const timer = entries.length > 1 ? setInterval(progress, PROGRESS_INTERVAL_MS) : 0;
  const worker = async () => {
    for (const entry of left) {
      try {
        await work(entry);
        outcome.done.push(entry);
      } catch (error) {
        const isHopeless = (error instanceof ApiError && error.isOffline) || isError(error, "session_ended");
        for (const each of isHopeless ? [entry, ...left] : [entry]) outcome.failed.push({ entry: each, error });
      }
    }
  };
  await pausePolling(Promise.all(Array.from({ length: atOnce }, worker)));
  clearInterval(timer);
  return outcome;
}

/**
 * Show what succeeded and why the rest failed, then refresh the list.
 *
 * `undo` reverts a single entry, and `describeUndo` returns the message for afterwards.
 */
export async function reportOutcome<T>(
  { done, failed }: BulkOutcome<T>,
  success: string,
  undo?: BulkTask<T>,
  describeUndo = () => t("Action undone."),
): Promise<void> {
  const words = [
    done.length && success,
    // Translators: {n} is a number of files. The reason for the failure follows this text.
    failed.length && done.length + failed.length > 1 && t("{n} failed:", { n: failed.length }),
    failed.length && errorText(failed[0].error),
  ].filter(Boolean).join(" ");
  if (words) {
    toast(
      words,
      undo && done.length ? async () => reportOutcome(await runForEach(done, undo), describeUndo()) : undefined,
    );
  }
  refreshStorage().catch(() => {});
  await refresh();
}
