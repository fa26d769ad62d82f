/** Smaller copies of photos, and what they will weigh. */
import { inWorker } from "../transfers/index.ts";

const MIN_BYTES = 500 << 10; // what a messenger has compressed would only get worse
const MAX_SHARE = 0.9;
const SAMPLES = 3;

/** Videos, screenshots and formats that browsers cannot write stay as they are. */
export function canShrink({ name, type, size }: File): boolean {
  return size > MIN_BYTES && (type === "image/jpeg" || /\.jpe?g$/i.test(name));
}

/** Return a smaller copy with the same name and time, or the file itself if there is none worth the loss. */
export async function smallerOf(file: File): Promise<File> {
  const copy = canShrink(file) && await inWorker("shrink", file);
  if (!copy || copy.size > file.size * MAX_SHARE) return file;
  return new File([copy], file.name, { type: copy.type, lastModified: file.lastModified });
}

/** Estimate the bytes of all files as smaller copies, by making a few. */
export async function smallerBytes(files: File[]): Promise<number> {
  const large = files.filter(canShrink).sort((one, other) => one.size - other.size);
  const count = Math.min(SAMPLES, large.length);
  const samples = Array.from({ length: count }, (_, at) => large[Math.floor((at + 0.5) * large.length / count)]);
  const copies = await Promise.all(samples.map(smallerOf));
  return bytesOf(files) - bytesOf(large) + (count && bytesOf(copies) * large.length / count);
}

export function bytesOf(files: File[]): number {
  return files.reduce((sum, { size }) => sum + size, 0);
}
