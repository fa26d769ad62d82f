import { deepStrictEqual as equal } from "node:assert";
import { account } from "../../lib/session.ts";
import { browserTest } from "../../lib/testing/browser.ts";
import { Folders } from "./folders.ts";
import { prepareUploads } from "./preflight.ts";
import { saveRecords } from "./resuming/saved_uploads.ts";
import { toRecord } from "./sending/sending.ts";
import { newUpload, type Target, type Upload } from "./upload.ts";

const FILE = new File(["text"], "a.txt", { lastModified: 1 });

function makeUpload(target: Partial<Target> = {}, created: string[] = []): Upload {
  const folders = new Folders("top", {
    find: () => Promise.resolve(new Map()),
    create: (parentId, name) => Promise.resolve(created[created.push(`${parentId}/${name}`) - 1]),
  });
  return newUpload({ file: FILE, path: "a.txt" }, {
    target: { folderId: "top", path: "/shared/top", ...target },
    folders,
  });
}

browserTest("upload creates the empty folders that came with it", async () => {
  const created: string[] = [];
  await prepareUploads(makeUpload({}, created).batch, [], ["A/empty"]);
  equal(created, ["top/A", "top/A/empty"]);
});

browserTest("new version isn't sent on Cancel, and otherwise only replaces the confirmed version", async () => {
  for (const version of [undefined, 4]) {
    const upload = makeUpload({ replaces: { name: "b.txt", confirmVersion: () => Promise.resolve(version) } });
    const left = await prepareUploads(upload.batch, [upload]);
    equal([left.length, upload.state, upload.expectedVersion], version ? [0, "waiting", 4] : [1, "preparing", 0]);
  }
});

browserTest("agreement to replace a file survives a reload, but not a change of account", async () => {
  account.value = { userId: "alice" };
  await saveRecords([toRecord({ ...makeUpload(), expectedVersion: 4 })]);
  for (const [userId, expectedVersion] of [["alice", 4], ["bob", 0]] as const) {
    account.value = { userId };
    const upload = makeUpload();
    await prepareUploads(upload.batch, [upload]);
    equal(upload.expectedVersion, expectedVersion);
  }
});
