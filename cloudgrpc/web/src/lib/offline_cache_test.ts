import { deepStrictEqual } from "node:assert";
import { sliceResponse } from "./offline_cache.ts";

Deno.test("an offline copy answers range requests", async () => {
  const cases = [
    [null, 200, "abcdef", null],
    ["bytes=0-0", 206, "a", "bytes 0-0/6"],
    ["bytes=2-", 206, "cdef", "bytes 2-5/6"],
    ["bytes=4-99", 206, "ef", "bytes 4-5/6"],
    ["bytes=-2", 206, "ef", "bytes 4-5/6"],
    ["bytes=6-", 416, "", "bytes */6"],
  ] as const;
  for (const [range, ...expected] of cases) {
    const response = await sliceResponse(new Response("abcdef"), range);
    deepStrictEqual([response.status, await response.text(), response.headers.get("Content-Range")], expected);
  }
});
