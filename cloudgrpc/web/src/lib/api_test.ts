import { deepStrictEqual as equal } from "node:assert";
import { call, type Method } from "./api.ts";
import { browserTest } from "./testing/browser.ts";
import { type FakeGateway, loseConnection } from "./testing/fake_gateway.ts";

/** Return how many times a request is sent when its first response is lost. */
async function countAttempts(gateway: FakeGateway, method: Method): Promise<number> {
  const requests: unknown[] = gateway.onRpc(method, () => requests.length === 1 ? loseConnection() : {});
  await call(method, {}).catch(() => {});
  return requests.length;
}

browserTest("API client retries a read after a lost response, but not a write", async ({ gateway }) => {
  equal(await countAttempts(gateway, "SharingService/OpenAlbum"), 2);
  equal(await countAttempts(gateway, "UploadService/CheckBackup"), 1);
});
