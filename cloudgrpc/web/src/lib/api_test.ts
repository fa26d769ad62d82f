import { deepStrictEqual } from "node:assert";
import { call } from "./api.ts";

/** Return how many times a request is sent when its first response is lost. */
async function countAttempts(calling: () => Promise<unknown>): Promise<number> {
  const real = globalThis.fetch;
  let count = 0;
  globalThis.fetch = () => ++count === 1 ? Promise.reject(new TypeError("lost")) : Promise.resolve(Response.json({}));
  await calling().catch(() => {});
  globalThis.fetch = real;
  return count;
}

Deno.test("API client retries a read after a lost response, but not a write", async () => {
  deepStrictEqual(await countAttempts(() => call("SharingService/OpenAlbum", {})), 2);
  deepStrictEqual(await countAttempts(() => call("UploadService/CheckBackup", {})), 1);
});
