import { assertEquals } from "../../../lib/testing.ts";
import { mayStart } from "./scheduling.ts";

const [KB, MB, GB] = [1 << 10, 1 << 20, 1 << 30];

Deno.test("many small files go at once, but never more than four", () => {
  assertEquals(mayStart(2 * KB, [2 * KB, 2 * KB, 2 * KB], 0), true);
  assertEquals(mayStart(2 * KB, [2 * KB, 2 * KB, 2 * KB, 2 * KB], 99 * MB), false);
});

Deno.test("photos go one by one on a slow line, and together on a fast one", () => {
  assertEquals(mayStart(3 * MB, [3 * MB], 100 * KB), false);
  assertEquals(mayStart(3 * MB, [3 * MB], 10 * MB), true);
});

Deno.test("a small file does not wait for a large one", () => {
  assertEquals(mayStart(3 * MB, [2 * GB], 100 * KB), true);
  assertEquals(mayStart(2 * GB, [3 * MB], 100 * KB), true);
  assertEquals(mayStart(2 * GB, [2 * GB], 100 * KB), false);
});
