import { deepStrictEqual } from "node:assert";
import type { Upload } from "../upload.ts";
import { chooseGroup } from "./small_uploads.ts";

const KB = 1 << 10;
const upload = (size: number, isAlone = false) => ({ file: { size }, isAlone }) as Upload;
const sizes = (uploads: Upload[]) => uploads.map(({ file }) => file.size / KB);

Deno.test("batching groups tiny files and sends others individually", () => {
  const all = [upload(2 * KB), upload(900 * KB), upload(3 * KB), upload(1 * KB, true)];
  deepStrictEqual(sizes(chooseGroup(all[0], all, 1e7)), [2, 3]);
  deepStrictEqual(sizes(chooseGroup(all[1], all, 1e7)), [900]);
  deepStrictEqual(sizes(chooseGroup(all[3], all, 1e7)), [1]);
});

Deno.test("batching stays within the server's limits", () => {
  const small = Array.from({ length: 100 }, () => upload(1 * KB));
  deepStrictEqual(chooseGroup(small[0], small, 1e7).length, 64);
  const larger = Array.from({ length: 100 }, () => upload(100 * KB));
  deepStrictEqual(chooseGroup(larger[0], larger, 1e7).length, 6);
});

Deno.test("batching on a slow connection uses small batches of only the smallest files", () => {
  const all = Array.from({ length: 100 }, (_, n) => upload(n % 2 ? 10 * KB : 40 * KB));
  deepStrictEqual(sizes(chooseGroup(all[1], all, 50 * KB)), [10, 10, 10, 10, 10, 10]);
  deepStrictEqual(sizes(chooseGroup(all[0], all, 50 * KB)), [40]);
});
