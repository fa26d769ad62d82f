import { deepStrictEqual as equal } from "node:assert";
import { browserTest } from "../../../lib/testing/browser.ts";
import { answerDialogs } from "../../../ui/testing/dialogs.ts";
import { block } from "./consent.tsx";

browserTest("Block only sends its request once it's confirmed", async ({ gateway }) => {
  const requests = gateway.onRpc("SharingService/AnswerShares", () => ({}));
  await answerDialogs(block("cancelled@example.org"));
  await answerDialogs(block("eve@example.org"), true);
  equal(requests, [{ ownerEmail: "eve@example.org", answer: "block" }]);
});
