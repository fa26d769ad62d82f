import { deepStrictEqual as equal } from "node:assert";
import type { FileEntry, FolderEntry, Requests } from "../../../lib/rpc_types.ts";
import { call } from "../../../lib/api.ts";
import { browserTest } from "../../../lib/testing/browser.ts";
import { answerDialogs } from "../../../ui/testing/dialogs.ts";
import { errorResponse, type FakeGateway } from "../../../lib/testing/fake_gateway.ts";
import { OWN_ROOT, toEntry } from "../entries.ts";
import { type PutEntry, putInFolder } from "./file_placement.ts";

type Folders = Record<string, (FileEntry & FolderEntry)[]>;

const NEW_VERSION = { all: "version" };
const file = (fileId: string, filename: string, checksum: string) => ({ fileId, filename, checksum, version: 3 });
const folder = (folderId: string, folderName: string) => ({ folderId, folderName });

/** "A" is copied into "target", which has its own "A". */
function makeFolders(): Folders {
  return {
    a: [file("new", "new", "1"), file("same", "same", "2"), file("clash", "clash", "3"), folder("sub", "Sub")],
    sub: [file("edited", "edited", "4")],
    target: [folder("a2", "A")],
    a2: [file("same2", "same", "2"), folder("clash2", "clash"), folder("sub2", "Sub")],
    sub2: [file("edited2", "edited", "5")],
  };
}

/** Copy "A", and return the copies that the gateway accepted. */
async function copyFolder(gateway: FakeGateway, folders: Folders, answers: unknown[], isHidden = false) {
  const copies: string[] = [];
  gateway.onRpc("FileService/ListFiles", ({ folderId = "" }) => ({
    files: folders[folderId].filter(({ fileId }) => fileId),
    folders: folders[folderId].filter(({ folderId }) => folderId),
  }));
  gateway.onRpc("FileService/CopyFile", (request: Requests["FileService/CopyFile"]) => {
    const { fileId, targetFolderId = "", newName, replace, expectedVersion } = request;
    const isTaken = folders[targetFolderId].some((one) => (one.filename ?? one.folderName) === (newName || "A"));
    if (isTaken && !replace) return errorResponse("name_taken", 409);
    copies.push(`${fileId} to ${targetFolderId} ${replace ? `over version ${expectedVersion}` : `as ${newName}`}`);
    return {};
  });
  const put: PutEntry = ({ id }, newName) =>
    call("FileService/CopyFile", { fileId: id, targetFolderId: "target", newName });
  const entries = [toEntry({ ...folder("a", "A"), isHidden }, OWN_ROOT)];
  await answerDialogs(putInFolder(entries, "target", put, "Copy", ["both", "version", "skip"]), ...answers);
  return copies.sort();
}

const MERGED = ["clash to a2 as clash (2)", "edited to sub2 over version 3", "new to a2 as new"];

browserTest("copying a folder onto its namesake with New version merges them", async ({ gateway }) => {
  equal(await copyFolder(gateway, makeFolders(), [NEW_VERSION]), MERGED);
});

browserTest("copying a folder onto its namesake merges nothing on Cancel, Skip or Keep both", async ({ gateway }) => {
  equal(await copyFolder(gateway, makeFolders(), []), []);
  equal(await copyFolder(gateway, makeFolders(), [{ all: "skip" }]), []);
  equal(await copyFolder(gateway, makeFolders(), [{ all: "both" }]), ["a to target as A (2)"]);
});

browserTest("hidden folder isn't merged into a visible one", async ({ gateway }) => {
  equal(await copyFolder(gateway, makeFolders(), [NEW_VERSION], true), ["a to target as A (2)"]);
});

browserTest("merge asks before copying into a subfolder that has its own readers", async ({ gateway }) => {
  const folders = makeFolders();
  folders.a2[2].marks = ["public"];
  const asked = gateway.onRpc("SharingService/PreviewAccessChange", () => ({ gained: { publicLinks: 1 } }));
  equal(await copyFolder(gateway, folders, [NEW_VERSION]), []);
  equal(asked, [{ action: "copy", fileIds: ["edited"], targetFolderId: "sub2" }]);
  equal(await copyFolder(gateway, folders, [NEW_VERSION, true]), MERGED);
});

for (const change of [{ madeByEmail: "bob@example.org" }, { marks: ["public"] }]) {
  browserTest(`merge asks before replacing a file with ${Object.keys(change)}`, async ({ gateway }) => {
    const folders = makeFolders();
    Object.assign(folders.sub2[0], change);
    equal(await copyFolder(gateway, folders, [NEW_VERSION]), []);
    equal(await copyFolder(gateway, folders, [NEW_VERSION, { all: "skip" }]), [MERGED[0], MERGED[2]]);
  });
}

browserTest("folder that is inside its own namesake isn't changed by the merge", async ({ gateway }) => {
  // The source is target/A/A, and it has a subfolder that is also called "A".
  const folders = {
    target: [folder("outer", "A")],
    outer: [folder("a", "A")],
    a: [folder("inner", "A"), file("plan", "plan", "1")],
    inner: [file("inner plan", "plan", "2")],
  };
  equal(await copyFolder(gateway, folders, [NEW_VERSION]), ["inner to outer as A (2)", "plan to outer as plan"]);
});
