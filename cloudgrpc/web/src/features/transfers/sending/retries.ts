/** Keep retrying while the server is unavailable, instead of failing. */
import { isOnline } from "../../../lib/api.ts";
import { chooseRecovery } from "./recovery.ts";

/** Run `work`, retrying until the server is available, however long that takes. */
export async function withRetries<T>(work: () => Promise<T>): Promise<T> {
  for (let tries = 0;; tries++) {
    try {
      return await work();
    } catch (error) {
      const next = chooseRecovery(error, tries);
      if (next.how === "offline") await waitUntilOnline();
      else if (next.how === "later") await new Promise((resolve) => setTimeout(resolve, next.afterS * 1000));
      else throw error;
    }
  }
}

function waitUntilOnline(): Promise<void> {
  return new Promise((resolve) => {
    const stop = isOnline.subscribe((is) =>
      is && setTimeout(() => {
        stop();
        resolve();
      }, 1000)
    );
  });
}
