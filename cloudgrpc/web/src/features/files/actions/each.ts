/** Do the same with many files, and say how it went. */
import { ApiError, isError } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { t } from "../../../lib/language.ts";
import { refreshStorage } from "../../../lib/session.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { refresh, withoutLooking } from "../browse/listing.ts";
import type { Entry } from "../entries.ts";

export interface Outcome<T = Entry> {
  done: T[];
  failed: { entry: T; error: unknown }[];
}
export type Work<T> = (entry: T) => Promise<unknown>;

const AT_ONCE = 12; // a call is small, and most of its time is spent on the line
const PROGRESS_MS = 1000;

/** A refusal of one entry stops no other. Without a connection or a session, the rest is not tried. */
export async function forEach<T>(entries: T[], work: Work<T>, atOnce = AT_ONCE): Promise<Outcome<T>> {
  const outcome: Outcome<T> = { done: [], failed: [] };
  const left = entries.values();
  const progress = () => toast(t("{done} of {all}", { done: outcome.done.length, all: entries.length }));
  const timer = entries.length > 1 ? setInterval(progress, PROGRESS_MS) : 0;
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
  await withoutLooking(Promise.all(Array.from({ length: atOnce }, worker)));
  clearInterval(timer);
  return outcome;
}

/** Say what was done and why the rest was not, then read the list again. `undo` reverses one entry. */
export async function report<T>({ done, failed }: Outcome<T>, success: string, undo?: Work<T>): Promise<void> {
  const words = [
    done.length && success,
    // Translators: {n} counts files. The reason follows.
    failed.length && done.length + failed.length > 1 && t("{n} failed:", { n: failed.length }),
    failed.length && errorText(failed[0].error),
  ].filter(Boolean).join(" ");
  if (words) {
    toast(
      words,
      undo && done.length ? async () => report(await forEach(done, undo), t("Action undone.")) : undefined,
    );
  }
  refreshStorage().catch(() => {});
  await refresh();
}
