import { assertEquals } from "../../../lib/testing.ts";
import type { Upload } from "../upload.ts";
import { chooseTogether } from "./together.ts";

const KB = 1 << 10;
const upload = (size: number, isAlone = false) => ({ file: { size }, isAlone }) as Upload;
const sizes = (uploads: Upload[]) => uploads.map(({ file }) => file.size / KB);

Deno.test("tiny files go together, others alone", () => {
  const all = [upload(2 * KB), upload(900 * KB), upload(3 * KB), upload(1 * KB, true)];
  assertEquals(sizes(chooseTogether(all[0], all, 1e7)), [2, 3]);
  assertEquals(sizes(chooseTogether(all[1], all, 1e7)), [900]);
  assertEquals(sizes(chooseTogether(all[3], all, 1e7)), [1]);
});

Deno.test("a group stays below the limits of the server", () => {
  const small = Array.from({ length: 100 }, () => upload(1 * KB));
  assertEquals(chooseTogether(small[0], small, 1e7).length, 64);
  const larger = Array.from({ length: 100 }, () => upload(100 * KB));
  assertEquals(chooseTogether(larger[0], larger, 1e7).length, 6);
});

Deno.test("on a slow line, a group is small and has only the smallest files", () => {
  const all = Array.from({ length: 100 }, (_, n) => upload(n % 2 ? 10 * KB : 40 * KB));
  assertEquals(sizes(chooseTogether(all[1], all, 50 * KB)), [10, 10, 10, 10, 10, 10]);
  assertEquals(sizes(chooseTogether(all[0], all, 50 * KB)), [40]);
});
