import { deepStrictEqual as equal } from "node:assert";
import { readOffline } from "../../lib/offline_cache.ts";
import { browserTest } from "../../lib/testing/browser.ts";
import { errorResponse, type FakeGateway, loseConnection } from "../../lib/testing/fake_gateway.ts";
import { CACHE_OWNER } from "../../lib/unsaved_work.ts";
import { offlineCopies } from "../files/index.ts";
import { downloadFiles } from "./downloading.ts";
import { listParts } from "./items.ts";
import { planItem } from "./planning.ts";
import { changeItems, items, loadItems } from "./store.ts";
import { syncItem } from "./syncing.ts";

const TARGET = { id: "page", name: "page.html", kind: "text" } as const;
const RESOLVED = { file: { fileId: TARGET.id, filename: TARGET.name, version: 1 } };
const SECURITY_HEADERS = { "Content-Security-Policy": "sandbox", "X-Content-Type-Options": "nosniff" };

/** Make an HTML file available offline for Alice, and return its copy's URL. */
async function keepOffline(gateway: FakeGateway): Promise<string> {
  localStorage.setItem(CACHE_OWNER, "alice");
  gateway.onRpc("FileService/ResolvePath", () => RESOLVED);
  gateway.onRoute("GET /files/page/page.html", () => new Response("<script></script>", { headers: SECURITY_HEADERS }));
  const snapshot = await planItem(TARGET);
  await downloadFiles(snapshot.files, { keys: new Set(), signal: new AbortController().signal, onProgress() {} });
  await changeItems(() => [{ ...TARGET, userId: "alice", copy: snapshot }]);
  return listParts(snapshot)[0].url;
}

browserTest("offline HTML file keeps the headers that stop its scripts", async ({ gateway }) => {
  const copy = await readOffline(await keepOffline(gateway));
  for (const [name, value] of Object.entries(SECURITY_HEADERS)) equal(copy?.headers.get(name), value);
});

browserTest("offline copies of another account are deleted instead of shown", async ({ gateway }) => {
  const url = await keepOffline(gateway);
  equal(items.value.length, 1);
  localStorage.setItem(CACHE_OWNER, "bob");
  await loadItems();
  equal(items.value, []);
  equal(await readOffline(url), undefined);
});

for (const [code, isKept] of Object.entries({ not_found: false, share_ended: false, internal: true })) {
  browserTest(`offline copy is ${isKept ? "kept" : "deleted"} after the error ${code}`, async ({ gateway }) => {
    const url = await keepOffline(gateway);
    gateway.onRpc("FileService/ResolvePath", () => errorResponse(code));
    gateway.onRpc("SharingService/FindTransferredFolder", () => ({}));
    await syncItem(TARGET.id);
    equal(!!await readOffline(url), isKept);
  });
}

browserTest("unavailable share's copy is kept but not offered until the share returns or ends", async ({ gateway }) => {
  const url = await keepOffline(gateway);
  gateway.onRpc("SharingService/FindTransferredFolder", () => ({}));
  const syncWith = async (respond: () => Response) => {
    gateway.onRpc("FileService/ResolvePath", respond);
    await syncItem(TARGET.id);
    return { isKept: !!await readOffline(url), isOffered: offlineCopies.value.files.has(TARGET.id) };
  };
  const unavailable = () => Response.json({ error: "not_found", facts: { is_unavailable: true } }, { status: 404 });
  equal(await syncWith(unavailable), { isKept: true, isOffered: false });
  equal(await syncWith(loseConnection), { isKept: true, isOffered: false });
  equal(await syncWith(() => Response.json(RESOLVED)), { isKept: true, isOffered: true });
  await syncWith(unavailable);
  equal(await syncWith(() => errorResponse("not_found")), { isKept: false, isOffered: false });
});
