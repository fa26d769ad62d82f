import { deepStrictEqual as equal } from "node:assert";
import { OFFLINE_CACHE } from "./offline_cache.ts";
import { getRangeUrl, RANGE_BYTES, readOfflineContent } from "./offline_ranges.ts";
import { browserTest } from "./testing/browser.ts";

async function read(url: string, range: string | null) {
  const response = await readOfflineContent(url, range);
  return response && [response.status, await response.text(), response.headers.get("Content-Range")];
}

browserTest("a copy that's stored whole answers range requests", async () => {
  const url = "/files/id?version=1&offline=6-0";
  await (await caches.open(OFFLINE_CACHE)).put(url, new Response("abcdef"));
  const cases = [
    [null, 200, "abcdef", null],
    ["bytes=0-0", 206, "a", "bytes 0-0/6"],
    ["bytes=2-", 206, "cdef", "bytes 2-5/6"],
    ["bytes=4-99", 206, "ef", "bytes 4-5/6"],
    ["bytes=-2", 206, "ef", "bytes 4-5/6"],
    ["bytes=6-", 416, "", "bytes */6"],
  ] as const;
  for (const [range, ...expected] of cases) equal(await read(url, range), expected);
});

browserTest("a copy that's stored as ranges is read across them, and a player gets a bounded amount", async () => {
  const size = 8 * RANGE_BYTES + 3;
  const url = `/files/id?version=1&offline=${size}-0`;
  const cache = await caches.open(OFFLINE_CACHE);
  const headers = { "Content-Security-Policy": "sandbox" };
  for (let index = 0; index <= 8; index++) {
    await cache.put(getRangeUrl(url, index), new Response(`${index}`.repeat(index < 8 ? RANGE_BYTES : 3), { headers }));
  }
  const seam = `${RANGE_BYTES - 1}-${RANGE_BYTES + 1}`;
  equal(await read(url, `bytes=${seam}`), [206, "011", `bytes ${seam}/${size}`]);
  equal(await read(url, "bytes=-4"), [206, "7888", `bytes ${size - 4}-${size - 1}/${size}`]);
  const start = await readOfflineContent(url, "bytes=0-");
  equal(start?.headers.get("Content-Range"), `bytes 0-${8 * RANGE_BYTES - 1}/${size}`);
  equal(start?.headers.get("Content-Security-Policy"), "sandbox");
  equal((await (await readOfflineContent(url))?.blob())?.size, size);
  await cache.delete(getRangeUrl(url, 4));
  equal(await readOfflineContent(url), undefined);
});
