/** Track the state of a video's small copy, which plays on any phone and over slow connections. */
import { fetchWithDeadline } from "./deadlines.ts";

export type CopyState = "ready" | "waiting" | "none";

const POLL_INTERVAL_MS = 4000;

/**
 * Poll the copy at `address` and report its state until it's no longer waiting. Returns a function that stops polling.
 */
export function watchCopy(address: string, report: (state: CopyState) => void): () => void {
  let [state, isStopped] = ["none" as CopyState, false];
  const poll = async () => {
    if (isStopped) return;
    const answer = await fetchWithDeadline(`${address}&state=1`).catch(() => undefined);
    // Keep the previous state if the connection drops or the server is restarting.
    if (answer && answer.status < 500) state = (await answer.json().catch(() => ({}))).state ?? "none";
    if (!isStopped) report(state);
    if (state === "waiting" || !answer) setTimeout(poll, POLL_INTERVAL_MS);
  };
  poll();
  return () => void (isStopped = true);
}

/** Switch a player to another source and continue from the same position. */
export function switchSource(video: HTMLVideoElement, src: string): void {
  const { currentTime, paused, ended } = video;
  video.src = src;
  if (currentTime && !ended) video.currentTime = currentTime;
  if (!paused) video.play().catch(() => undefined); // if the browser refuses, the play button stays visible
}
