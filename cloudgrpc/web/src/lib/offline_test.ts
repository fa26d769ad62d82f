import { deepStrictEqual as equal, rejects } from "node:assert";
import { call, refusalCount } from "./api.ts";
import { inBackupFolders, inUnwantedPhotos, inUploads } from "./database.ts";
import { callWithCache, checkCachedShares, setCacheOwner, STAY_SIGNED_IN } from "./offline.ts";
import { OFFLINE_CACHE } from "./offline_cache.ts";
import { browserTest, settle } from "./testing/browser.ts";
import { errorResponse, type FakeGateway, loseConnection } from "./testing/fake_gateway.ts";

const LISTING = { files: [{ filename: "salaries.xlsx" }] };

function listFolder(): Promise<unknown> {
  return callWithCache("FileService/ListFiles", { folderId: "folder" }).finally(settle);
}

async function visitFolder(gateway: FakeGateway): Promise<void> {
  gateway.onRpc("FileService/ListFiles", () => LISTING);
  equal(await listFolder(), LISTING);
}

browserTest("cached listing is shown without a connection", async ({ gateway }) => {
  await visitFolder(gateway);
  gateway.onRpc("FileService/ListFiles", loseConnection);
  equal(await listFolder(), LISTING);
});

for (const code of ["share_ended", "account_disabled"]) {
  browserTest(`cached listing isn't shown when the server responds with ${code}`, async ({ gateway }) => {
    await visitFolder(gateway);
    gateway.onRpc("FileService/ListFiles", () => errorResponse(code));
    await rejects(listFolder, { code });
  });
}

browserTest("listing isn't cached if the user chose not to stay signed in", async ({ gateway }) => {
  localStorage.setItem(STAY_SIGNED_IN, "no");
  await visitFolder(gateway);
  equal(await caches.keys(), []);
});

browserTest("listing isn't cached if a share ended while it was on its way", async ({ gateway }) => {
  const response = Promise.withResolvers<typeof LISTING>();
  gateway.onRpc("FileService/ListFiles", () => response.promise);
  gateway.onRpc("FileService/ResolvePath", () => errorResponse("share_ended"));
  const listing = listFolder();
  await settle();
  await rejects(call("FileService/ResolvePath", { folderId: "share" }), { code: "share_ended" });
  response.resolve(LISTING);
  await listing;
  equal(await caches.keys(), []);
});

browserTest("next account inherits no listings, offline copies, uploads or backup folders", async ({ gateway }) => {
  const stores = [inUploads, inBackupFolders, inUnwantedPhotos];
  const countRecords = () => Promise.all(stores.map((inStore) => inStore("readonly", (store) => store.count())));
  await setCacheOwner("alice");
  await visitFolder(gateway);
  await caches.open(OFFLINE_CACHE);
  for (const inStore of stores) await inStore("readwrite", (store) => store.put({ key: "record" }));

  await setCacheOwner("alice");
  equal(await countRecords(), [1, 1, 1]);
  await setCacheOwner("bob");
  equal(await countRecords(), [0, 0, 0]);
  equal(await caches.keys(), []);
});

/** Open a folder inside a share, and return a function that opens it again. */
async function visitSharedSubfolder(gateway: FakeGateway): Promise<() => Promise<unknown>> {
  const open = () => callWithCache("FileService/ResolvePath", { folderId: "class", path: "/Photos" }).finally(settle);
  gateway.onRpc("FileService/ResolvePath", () => ({}));
  await open();
  gateway.onRpc("FileService/ResolvePath", () => errorResponse("not_found"));
  return open;
}

browserTest("removed member's pictures are cleared even if the subfolder's list isn't cached", async ({ gateway }) => {
  const openAgain = await visitSharedSubfolder(gateway);
  await caches.delete("answers");
  const refusalsBefore = refusalCount.value;
  await rejects(openAgain, { code: "not_found" });
  equal(refusalCount.value, refusalsBefore + 1);
});

browserTest("ended share is noticed even if none of its lists is still cached", async ({ gateway }) => {
  await visitSharedSubfolder(gateway);
  await caches.delete("answers");
  const refusalsBefore = refusalCount.value;
  await checkCachedShares([{ fileId: "another" }]);
  equal(refusalCount.value > refusalsBefore, true);
});
