import { deepStrictEqual as equal } from "node:assert";
import { browserTest, settle } from "../../../lib/testing/browser.ts";
import { answerDialogs, getToastText, pressUndo } from "../../../ui/testing/dialogs.ts";
import type { FakeGateway } from "../../../lib/testing/fake_gateway.ts";
import { reportTrashed } from "../actions/changes.ts";
import { OWN_ROOT, toEntry } from "../entries.ts";
import { deletePermanently, emptyTrash, restore, restoreAll } from "./actions.ts";

const NOTES = { fileId: "notes", name: "notes.txt", path: "/Work/notes.txt", changeToken: "listed" };
const RENAMED = "Restored to “Work”. It's now called “notes (2).txt”.";

function onRestore(gateway: FakeGateway, path: string, change = {}) {
  gateway.onRpc("StorageService/GetStorageInfo", () => ({}));
  gateway.onRpc("SharingService/PreviewAccessChange", () => change);
  return gateway.onRpc("HistoryService/RestoreFile", () => ({ path }));
}

browserTest("restore says when it renames a file", async ({ gateway }) => {
  onRestore(gateway, "/Work/notes (2).txt");
  await restore([NOTES]);
  equal(getToastText(), RENAMED);
  await restore([NOTES, { ...NOTES, fileId: "other", name: "notes (2).txt" }]);
  equal(getToastText(), "Items restored: 2. Items restored with a different name or to a different folder: 1.");
  await settle();
});

browserTest("undoing a deletion says when it renames a file", async ({ gateway }) => {
  onRestore(gateway, "/Work/notes (2).txt");
  const entry = toEntry({ fileId: "notes", filename: "notes.txt" }, { ...OWN_ROOT, names: ["Work"] });
  await reportTrashed({ done: [entry], failed: [] });
  pressUndo();
  while (!getToastText()) await settle();
  equal(getToastText(), RENAMED);
  await settle();
});

browserTest("search result inside a chosen folder is restored with it, newest deletion first", async ({ gateway }) => {
  const requests = onRestore(gateway, "/Work");
  const work = { fileId: "work", name: "Work", path: "/Work", isFolder: true, deletedAt: "2025-02-01T00:00:00Z" };
  const earlier = { ...NOTES, fileId: "earlier", deletedAt: "2025-01-01T00:00:00Z" };
  await restore([earlier, { ...NOTES, deletedWithId: "work" }, work]);
  equal(requests.map(({ fileId }) => fileId), ["work", "earlier"]);
  await settle();
});

browserTest("restore that would reveal a file sends nothing on Cancel", async ({ gateway }) => {
  const requests = onRestore(gateway, "/Work/notes.txt", { gained: { people: 1 } });
  await answerDialogs(restore([NOTES]));
  equal(requests, []);
});

browserTest("Restore all previews every kept item, and sends nothing on Cancel", async ({ gateway }) => {
  gateway.onRpc("HistoryService/ListTrash", () => ({ entries: [{ fileId: "shared" }] }));
  gateway.onRpc(
    "SharingService/PreviewAccessChange",
    ({ fileIds = [] }) => fileIds.includes("shared") ? { gained: { people: 1 } } : {},
  );
  const requests = gateway.onRpc("HistoryService/RestoreSince", () => ({}));
  const entries = Array.from({ length: 1000 }, (_, at) => ({ fileId: `f${at}` }));
  await answerDialogs(restoreAll({ filter: { keptOnly: true, words: "" }, entries, loss: {}, next: "2" }));
  equal(requests, []);
});

browserTest("Empty trash needs confirmation, and only covers the trash that was shown", async ({ gateway }) => {
  const requests = gateway.onRpc("HistoryService/EmptyTrash", () => ({}));
  await answerDialogs(emptyTrash({ changeToken: "shown" }));
  equal(requests, []);
  await answerDialogs(emptyTrash({ changeToken: "shown" }), true);
  equal(requests, [{ ifMatch: "shown" }]);
});

browserTest("permanent deletion needs confirmation and an unchanged item", async ({ gateway }) => {
  gateway.onRpc("StorageService/GetStorageInfo", () => ({}));
  gateway.onRpc("HistoryService/PreviewDeletion", () => ({ losses: [{ changeToken: "listed" }] }));
  const requests = gateway.onRpc("FileService/DeleteFile", () => ({}));
  await answerDialogs(deletePermanently([NOTES]));
  await answerDialogs(deletePermanently([{ ...NOTES, changeToken: "outdated" }]), true);
  equal(requests, []);
  await answerDialogs(deletePermanently([NOTES]), true);
  equal(requests, [{ fileId: "notes", permanent: true, ifMatch: "listed" }]);
  await settle();
});
