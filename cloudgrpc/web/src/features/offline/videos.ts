/** Keep a video's small copy instead of its original, if this browser can't play the original. */
import { ApiError, readJson, send } from "../../lib/api.ts";
import type { CopyState } from "../../lib/video_copies.ts";
import { contentUrl, type Entry } from "../files/index.ts";
import { type FilePart, isVideoCopy } from "./items.ts";

/** After this long, the original is assumed to play. */
const PROBE_TIMEOUT_MS = 15_000;

/** The server is still making the small copy. */
export class VideoNotReadyError extends ApiError {}

/** Return the copy to keep, or undefined if the original plays or there will be no copy. Raises: ApiError. */
export async function planVideoCopy(entry: Entry): Promise<FilePart | undefined> {
  if (await canPlay(entry)) return;
  const url = `/videos/${entry.id}?version=${entry.version}`;
  const { state } = await readJson<{ state: CopyState }>(await send(`${url}&play=1&state=1`));
  if (state === "none") return;
  const bytes = state === "ready" ? Number((await send(url, { method: "HEAD" })).headers.get("Content-Length")) : 0;
  return { url: `${url}&offline=${bytes}-${new Date(entry.modifiedAt).getTime()}`, bytes };
}

/** Check whether a part is a small copy that didn't exist yet when it was planned. */
export function isAwaited(part: FilePart): boolean {
  return isVideoCopy(part) && !part.bytes;
}

/** The codec isn't in a file's name or type, so let the browser read the start of the video. */
function canPlay(entry: Entry): Promise<boolean> {
  const video = document.createElement("video");
  return new Promise<boolean>((resolve) => {
    // A browser that doesn't support the video codec would play only the audio.
    video.onloadedmetadata = () => resolve(video.videoWidth > 0);
    video.onerror = () => resolve(false);
    setTimeout(() => resolve(true), PROBE_TIMEOUT_MS);
    Object.assign(video, { preload: "metadata", src: contentUrl(entry) });
  }).finally(() => {
    video.removeAttribute("src");
    video.load();
  });
}
