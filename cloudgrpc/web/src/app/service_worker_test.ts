import { deepStrictEqual as equal } from "node:assert";
import { OFFLINE_CACHE } from "../lib/offline_cache.ts";
import { browserTest } from "../lib/testing/browser.ts";
import { ORIGIN } from "../lib/testing/fake_gateway.ts";
import { listKeptFiles } from "../lib/unsaved_work.ts";
import { PAGE_CHECK_PATH } from "../lib/urls.ts";

/** Send an event to the service worker, and return its response if it has one. */
async function dispatch(type: "activate" | "fetch", request?: Request): Promise<Response | undefined> {
  await import("./service_worker.ts"); // It reads `location` as it loads.
  let work: Promise<Response | undefined> | undefined;
  const wait = (given: typeof work) => work = given;
  dispatchEvent(Object.assign(new Event(type), { request, respondWith: wait, waitUntil: wait }));
  return await work;
}

/** Share a file from another app, and return the URL that the web app opens at. */
async function shareFile(name: string): Promise<string | null | undefined> {
  const body = new FormData();
  body.append("files", new File(["content"], name));
  const response = await dispatch("fetch", new Request(`${ORIGIN}/share`, { method: "POST", body }));
  return response?.headers.get("Location");
}

browserTest("shared file waits for the user to agree, because any site can post one", async () => {
  equal(await shareFile("invoice.pdf"), `${ORIGIN}/save`);
  equal((await listKeptFiles()).map(({ path, isConfirmed }) => [path, isConfirmed]), [["invoice.pdf", false]]);
});

browserTest("shared file that doesn't fit on the device is reported as missed", async ({ indexedDb }) => {
  indexedDb.isFull = true;
  equal(await shareFile("invoice.pdf"), `${ORIGIN}/save?missed`);
});

browserTest("new release deletes the previous web app, but keeps offline copies and listings", async () => {
  for (const name of ["page previous", OFFLINE_CACHE, "answers"]) await caches.open(name);
  await dispatch("activate");
  equal(await caches.keys(), [OFFLINE_CACHE, "answers"]);
});

browserTest("page check doesn't bring back the cache that signing out deleted", async ({ gateway }) => {
  gateway.onRoute("GET /", () => new Response('<meta name="cloudgrpc" content="{&quot;isSignedIn&quot;: true}">'));
  const response = await dispatch("fetch", new Request(`${ORIGIN}${PAGE_CHECK_PATH}?outdated`));
  equal(response?.status, 205);
  equal(await caches.keys(), []);
});

browserTest("offline copy is served with its security headers, in whole or in part", async () => {
  const policy = "sandbox";
  const cache = await caches.open(OFFLINE_CACHE);
  const copy = new Response("<script></script>", { headers: { "Content-Security-Policy": policy } });
  await cache.put("/files/id?version=1&offline=1", copy);
  for (const [range, status] of [["", 200], ["bytes=0-", 206]] as const) {
    const request = new Request(`${ORIGIN}/files/id/page.html?version=1&offline=1`, { headers: { Range: range } });
    const response = await dispatch("fetch", request);
    equal([response?.status, response?.headers.get("Content-Security-Policy")], [status, policy]);
  }
});
