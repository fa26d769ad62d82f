import { deepStrictEqual as equal } from "node:assert";
import { browserTest } from "../../../lib/testing/browser.ts";
import { answerDialogs } from "../../../ui/testing/dialogs.ts";
import { stopSharing } from "./by_me.tsx";

browserTest("Stop sharing does nothing on Cancel, and otherwise disables links first", async ({ gateway }) => {
  const ended: unknown[] = [];
  gateway.onRpc("SharingService/EndLink", ({ linkId }) => (ended.push(linkId), {}));
  gateway.onRpc("SharingService/UnshareFile", ({ shareToken }) => (ended.push(shareToken), {}));
  const item = { name: "Class", links: [{ linkId: "link" }], shares: [{ shareToken: "share" }] };
  await answerDialogs(stopSharing(item));
  equal(ended, []);
  await answerDialogs(stopSharing(item), true);
  equal(ended, ["link", "share"]);
});
