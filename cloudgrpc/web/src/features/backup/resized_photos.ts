/** Creates smaller copies of photos and estimates their size. */
import { runInWorker } from "../transfers/index.ts";

const MIN_BYTES = 500 << 10; // photos already compressed by a messaging app would only get worse
const MAX_SIZE_RATIO = 0.9;
const SAMPLES = 3;

/**
 * Check whether a file can be shrunk. Videos, screenshots and formats that browsers can't encode are left unchanged.
 */
export function canShrink({ name, type, size }: File): boolean {
  return size > MIN_BYTES && (type === "image/jpeg" || /\.jpe?g$/i.test(name));
}

/**
 * Return a smaller copy with the same name and timestamp, or the original if it can't be shrunk or the saving isn't
 * worth the loss of quality.
 */
export async function makeSmallerCopy(file: File): Promise<File> {
  const copy = canShrink(file) && await runInWorker("shrink", file);
  if (!copy || copy.size > file.size * MAX_SIZE_RATIO) return file;
  return new File([copy], file.name, { type: copy.type, lastModified: file.lastModified });
}

/** Estimate the total size of the files after shrinking, by shrinking a few samples. */
export async function estimateSmallerBytes(files: File[]): Promise<number> {
  const large = files.filter(canShrink).sort((one, other) => one.size - other.size);
  const count = Math.min(SAMPLES, large.length);
  const samples = Array.from({ length: count }, (_, at) => large[Math.floor((at + 0.5) * large.length / count)]);
  const copies = await Promise.all(samples.map(makeSmallerCopy));
  return totalBytes(files) - totalBytes(large) + (count && totalBytes(copies) * large.length / count);
}

export function totalBytes(files: File[]): number {
  return files.reduce((sum, { size }) => sum + size, 0);
}
