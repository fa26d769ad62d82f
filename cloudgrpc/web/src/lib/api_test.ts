import { call } from "./api.ts";
import { assertEquals } from "./testing.ts";

/** Return how many times a request is sent when its first response is lost. */
async function sendings(calling: () => Promise<unknown>): Promise<number> {
  const real = globalThis.fetch;
  let count = 0;
  globalThis.fetch = () => ++count === 1 ? Promise.reject(new TypeError("lost")) : Promise.resolve(Response.json({}));
  await calling().catch(() => {});
  globalThis.fetch = real;
  return count;
}

Deno.test("after a lost answer, a read is repeated and a change is not", async () => {
  assertEquals(await sendings(() => call("SharingService/OpenAlbum", {})), 2);
  assertEquals(await sendings(() => call("UploadService/CheckBackup", {})), 1);
});
