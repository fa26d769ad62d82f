import { deepStrictEqual } from "node:assert";
import { canStart } from "./scheduling.ts";

const [KB, MB, GB] = [1 << 10, 1 << 20, 1 << 30];

Deno.test("small files upload concurrently, up to four at a time", () => {
  deepStrictEqual(canStart(2 * KB, [2 * KB, 2 * KB, 2 * KB], 0), true);
  deepStrictEqual(canStart(2 * KB, [2 * KB, 2 * KB, 2 * KB, 2 * KB], 99 * MB), false);
});

Deno.test("photos upload one at a time on a slow connection and concurrently on a fast one", () => {
  deepStrictEqual(canStart(3 * MB, [3 * MB], 100 * KB), false);
  deepStrictEqual(canStart(3 * MB, [3 * MB], 10 * MB), true);
});

Deno.test("small files upload without waiting for a large one", () => {
  deepStrictEqual(canStart(3 * MB, [2 * GB], 100 * KB), true);
  deepStrictEqual(canStart(2 * GB, [3 * MB], 100 * KB), true);
  deepStrictEqual(canStart(2 * GB, [2 * GB], 100 * KB), false);
});
