/** Small pictures of files. The browser makes them, one at a time; if that fails, the file keeps its icon. */
import { signal } from "@preact/signals";
import { kindOf } from "../../lib/kinds.ts";
import { contentUrl, type Entry } from "./entries.ts";

type Stored = Pick<Entry, "id" | "version" | "kind" | "size">;

const [WIDTH, HEIGHT] = [480, 360];
const MAX_BYTES = 32 << 10; // as the server allows
const SMALL_BYTES = 4 * MAX_BYTES; // a picture up to this size is its own thumbnail
const FETCHED_BYTES = 20 << 20;
const PATIENCE_MS = 30_000;

/** The addresses of the thumbnails that this page has made. */
export const made = signal<ReadonlySet<string>>(new Set());
const tried = new Set<string>();
let last: Promise<unknown> = Promise.resolve();

/** Return the address to show in a grid, or "". It changes when this page has made the thumbnail. */
export function thumbnailUrl(entry: Entry, madeHere: ReadonlySet<string>): string {
  if (!needsThumbnail(entry)) return entry.kind === "picture" ? contentUrl(entry) : "";
  return urlOf(entry) + (madeHere.has(urlOf(entry)) ? "&made" : "");
}

/** Make the thumbnail of a file that was just uploaded. */
export function makeOfUpload(file: File, id: string, version: number): void {
  const stored = { id, version, kind: kindOf(file.name, file.type), size: file.size };
  inTurn(stored, () => {
    const url = URL.createObjectURL(file);
    return make(stored, url).finally(() => URL.revokeObjectURL(url));
  });
}

/** Make the thumbnail of a file that the preview has loaded anyway, if it has none. */
export function makeOfShown(entry: Entry): void {
  if (entry.parent.permission === "read") return;
  inTurn(entry, async () => {
    if ((await fetch(urlOf(entry), { method: "HEAD" })).status === 404) await make(entry, contentUrl(entry));
  });
}

/** Fetch a picture that has no thumbnail and make one, unless the returned function is called first. */
export function makeMissing(entry: Entry): () => void {
  const paysForData = matchMedia("(pointer: coarse)").matches ||
    (navigator as { connection?: { saveData: boolean } }).connection?.saveData;
  let isWanted = !paysForData && entry.size <= FETCHED_BYTES && entry.parent.permission !== "read";
  inTurn(entry, async () => void (isWanted && await make(entry, contentUrl(entry))));
  return () => isWanted = false;
}

function needsThumbnail({ kind, size }: Stored): boolean {
  return kind === "video" || (kind === "picture" && size > SMALL_BYTES);
}

function urlOf({ id, version }: Stored): string {
  return `/thumbnails/${id}?version=${version}`;
}

function inTurn(file: Stored, work: () => Promise<void>): void {
  if (needsThumbnail(file)) last = last.then(() => tried.has(urlOf(file)) ? undefined : work()).catch(() => {});
}

async function make(file: Stored, source: string): Promise<void> {
  tried.add(urlOf(file));
  const canvas = await draw(source, file.kind === "video");
  for (const quality of [.7, .5, .3, .1]) {
    const body = await new Promise<Blob | null>((resolve) => canvas.toBlob(resolve, "image/jpeg", quality));
    if (!body || body.size > Math.min(MAX_BYTES, file.size / 4)) continue;
    if ((await fetch(urlOf(file), { method: "PUT", body })).ok) made.value = new Set(made.value).add(urlOf(file));
    return;
  }
}

/** Draw the middle of a picture, or of an early frame of a video. */
async function draw(source: string, isVideo: boolean): Promise<HTMLCanvasElement> {
  const media = isVideo
    ? Object.assign(document.createElement("video"), { muted: true, preload: "auto" })
    : new Image();
  try {
    await new Promise((resolve, reject) => {
      media.onload = media.onseeked = resolve;
      media.onerror = reject;
      setTimeout(reject, PATIENCE_MS);
      media.src = isVideo ? `${source}#t=0.5` : source;
    });
    const [width, height] = media instanceof Image
      ? [media.width, media.height]
      : [media.videoWidth, media.videoHeight];
    if (!width) throw new Error("There is no picture in it.");
    const scale = Math.max(WIDTH / width, HEIGHT / height);
    const canvas = Object.assign(document.createElement("canvas"), { width: WIDTH, height: HEIGHT });
    const pen = Object.assign(canvas.getContext("2d")!, { fillStyle: "#fff", imageSmoothingQuality: "high" });
    pen.fillRect(0, 0, WIDTH, HEIGHT); // JPEG would make transparent parts black
    pen.drawImage(media, (WIDTH - width * scale) / 2, (HEIGHT - height * scale) / 2, width * scale, height * scale);
    return canvas;
  } finally {
    media.removeAttribute("src");
    if (!(media instanceof Image)) media.load(); // frees the decoder
  }
}
