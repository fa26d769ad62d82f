/** Track whether the gateway can be reached. A tiny request, the probe, tells a dead connection from a busy server. */
import { signal } from "@preact/signals";
import { fetchWithDeadline } from "./deadlines.ts";

const PROBE_INTERVAL_MS = 3000;
const PROBE_SILENCE_MS = 10_000;
const MIN_PATIENCE_MS = 2000;

export const isOnline = signal(true);

/** How long a silence is normal. It grows on a slow connection, which would otherwise keep being taken for dead. */
let patienceMs = MIN_PATIENCE_MS;
let progressCount = 0;
let isProbing = false;

/** Record that some bytes got through. */
export function recordProgress(): void {
  progressCount++;
}

/** Detect when the connection drops and comes back, even when no requests are being made. */
export function watchConnection(): void {
  const probeIfOffline = () => isOnline.value || document.hidden || probe();
  addEventListener("offline", () => isOnline.value = false);
  addEventListener("online", probeIfOffline);
  setInterval(probeIfOffline, PROBE_INTERVAL_MS);
}

/** Go offline if nothing gets through while waiting for `request`, not even a probe. The request itself continues. */
export function watchForSilence<T>(request: Promise<T>): Promise<T> {
  let timer = 0;
  const wait = (hasProbed: boolean) => {
    const before = progressCount;
    timer = self.setTimeout(() => {
      const isSilent = progressCount === before;
      if (!hasProbed) {
        if (isSilent) probe();
        wait(isSilent);
      } else if (isSilent) isOnline.value = false;
    }, patienceMs);
  };
  wait(false);
  return request.finally(() => clearTimeout(timer));
}

export async function probe(): Promise<void> {
  if (isProbing) return;
  isProbing = true;
  const startedAt = Date.now();
  const options = { method: "HEAD", cache: "no-store", silenceMs: PROBE_SILENCE_MS } as const;
  const response = await fetchWithDeadline("/static/mark.svg", options).catch(() => undefined);
  isProbing = false;
  if (!response || isProxyError(response)) return;
  patienceMs = Math.min(Math.max(MIN_PATIENCE_MS, 2 * (Date.now() - startedAt)), PROBE_SILENCE_MS);
  recordProgress();
  isOnline.value = true;
}

/** Check whether a proxy responded because the gateway is down. The gateway's own errors are JSON. */
export function isProxyError({ status, headers }: Response): boolean {
  return status >= 502 && headers.get("Content-Type") !== "application/json";
}

/** Call `listener` whenever the connection returns. Return a function that stops this. */
export function onReconnect(listener: () => void): () => void {
  let wasOnline = true;
  return isOnline.subscribe((online) => {
    if (online && !wasOnline) listener();
    wasOnline = online;
  });
}
