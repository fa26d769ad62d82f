/** Video player on public link pages. Reports unplayable videos, and switches to the smaller copy once it's ready. */
import { switchSource, watchCopy } from "../../lib/video_copies.ts";

const video = document.querySelector("video")!;
const [waiting, unplayable] = ["copy-waiting", "unplayable"].map((id) => document.getElementById(id)!);
let hasFailed = false;

function updateErrorState(): void {
  unplayable.hidden = !hasFailed || !waiting.hidden;
  if (hasFailed) video.pause();
}

function checkPlayback(): void {
  // A browser that doesn't support the video codec would play only the audio.
  hasFailed = video.error ? video.error.code !== MediaError.MEDIA_ERR_NETWORK : !!video.readyState && !video.videoWidth;
  updateErrorState();
}

video.onloadedmetadata = video.onerror = checkPlayback;
checkPlayback();
if (!waiting.hidden) {
  watchCopy(video.dataset.copy!, (state) => {
    waiting.hidden = state !== "waiting";
    if (state === "ready") switchSource(video, video.dataset.copy!);
    checkPlayback();
  });
}
