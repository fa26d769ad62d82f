/** The bundle worker.js: it hashes and shrinks files beside the page, which would otherwise freeze. */
import { createBLAKE3 } from "hash-wasm";
import { exifOf, withExif } from "./exif.ts";

const SAMPLE_BYTES = 4 << 10;
const READ_BYTES = 4 << 20;
const SMALLER_PIXELS = 3_000_000; // enough for a print of 10 by 15 cm
const SMALLER_QUALITY = 0.8;
const HEAD_BYTES = 256 << 10; // a JPEG has its EXIF near its beginning

const JOBS = { mark, checksum, shrink };
export type Jobs = typeof JOBS;

const marking = createBLAKE3();

/** Return what an unchanged file is recognized by: its name, size and time, and samples of its content. */
async function mark(file: File): Promise<string> {
  const starts = [0, Math.floor(file.size / 2), Math.max(0, file.size - SAMPLE_BYTES)];
  const samples = await new Blob(starts.map((start) => file.slice(start, start + SAMPLE_BYTES))).arrayBuffer();
  const about = `${file.name.normalize("NFC")}\n${file.size}\n${file.lastModified}\n`;
  return (await marking).init().update(about).update(new Uint8Array(samples)).digest().slice(0, 32);
}

async function checksum(file: File): Promise<string> {
  const hash = await createBLAKE3();
  for (let start = 0; start < file.size; start += READ_BYTES) {
    hash.update(new Uint8Array(await file.slice(start, start + READ_BYTES).arrayBuffer()));
  }
  return `blake3:${hash.digest()}`;
}

let shrinking: Promise<unknown> = Promise.resolve();

/** Return an upright, smaller copy of a JPEG. One at a time, because a decoded photo takes 50 MB or more. */
function shrink(file: File): Promise<Blob> {
  const copy = shrinking.then(() => smallerCopy(file));
  shrinking = copy.catch(() => {});
  return copy;
}

async function smallerCopy(file: File): Promise<Blob> {
  const picture = await createImageBitmap(file);
  const scale = Math.min(1, Math.sqrt(SMALLER_PIXELS / (picture.width * picture.height)));
  const [width, height] = [picture.width, picture.height].map((side) => Math.max(1, Math.round(side * scale)));
  const canvas = new OffscreenCanvas(width, height);
  const context = canvas.getContext("2d")!;
  context.imageSmoothingQuality = "high";
  context.drawImage(picture, 0, 0, width, height);
  picture.close();
  const copy = await canvas.convertToBlob({ type: "image/jpeg", quality: SMALLER_QUALITY });
  const exif = exifOf(new Uint8Array(await file.slice(0, HEAD_BYTES).arrayBuffer()));
  return exif ? withExif(copy, exif, width, height) : copy;
}

onmessage = async ({ data: { id, job, file } }: MessageEvent<{ id: number; job: keyof Jobs; file: File }>) => {
  postMessage({ id, result: await JOBS[job](file).catch(() => undefined) });
};
