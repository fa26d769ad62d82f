import { deepStrictEqual as equal } from "node:assert";
import { browserTest } from "../../../lib/testing/browser.ts";
import { errorResponse } from "../../../lib/testing/fake_gateway.ts";
import { FOLDER } from "../active_backup.ts";
import type { Contents } from "./contents.ts";
import { LOCKED_FOLDER, prepareLockedFolder } from "./locked_folder.ts";

browserTest("locked photo that was already backed up leaves its albums and the Photos folder", async ({ gateway }) => {
  const item = { key: "item", path: "Locked Folder/id.jpg", file: new File([], "id.jpg"), isConfirmed: true };
  const contents: Contents = {
    photos: [item],
    locked: new Set([item]),
    sideFiles: new Map(),
    facts: new Map(),
    edits: new Map(),
    albums: [],
    trashed: [],
    unreadable: [],
    others: [],
  };
  gateway.onRpc("FileService/ResolvePath", ({ folderId, path }) => {
    if (folderId === "photo") return { file: { fileId: "photo", filename: "id.jpg" }, path: `/${FOLDER}/id.jpg` };
    return path === `/${LOCKED_FOLDER}` ? { folder: { folderId: "locked" } } : errorResponse("not_found");
  });
  gateway.onRpc("FileService/ImportPhotoMarks", () => ({ hiddenIds: ["photo"] }));
  gateway.onRpc("FileService/ListFiles", () => ({}));
  gateway.onRpc("SharingService/ListAlbums", () => ({ albums: [{ albumId: "family", name: "Family" }] }));
  const hidings = gateway.onRpc("FileService/SetHidden", () => ({}));
  const albumChanges = gateway.onRpc("SharingService/ChangeAlbum", () => ({}));
  const moves = gateway.onRpc("FileService/MoveFile", () => ({}));

  await prepareLockedFolder([{ item, fileId: "photo", state: "safe", mark: "", twins: [] }], contents);
  equal(hidings.map(({ fileIds, isHidden }) => [fileIds, isHidden]), [[["locked"], true]]);
  equal(albumChanges, [{ albumId: "family", removedIds: ["photo"] }]);
  equal(moves, [{ fileId: "photo", targetFolderId: "locked", newName: "id.jpg" }]);
});
