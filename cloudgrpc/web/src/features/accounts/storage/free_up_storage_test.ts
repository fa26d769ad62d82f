import { deepStrictEqual as equal } from "node:assert";
import { browserTest } from "../../../lib/testing/browser.ts";
import { answerDialogs } from "../../../ui/testing/dialogs.ts";
import { deletePreviousVersions } from "./free_up_storage.tsx";

browserTest("deleting previous versions needs confirmation, and only covers those counted", async ({ gateway }) => {
  gateway.onRpc("HistoryService/PreviewDeletion", () => ({ losses: [{ versions: 2, changeToken: "counted" }] }));
  const requests = gateway.onRpc("HistoryService/DeleteOlderVersions", () => ({}));
  await answerDialogs(deletePreviousVersions());
  equal(requests, []);
  await answerDialogs(deletePreviousVersions(), true);
  equal(requests, [{ ifMatch: "counted" }]);
});
