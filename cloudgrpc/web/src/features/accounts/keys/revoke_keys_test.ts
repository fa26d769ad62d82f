import { deepStrictEqual as equal } from "node:assert";
import type { VNode } from "preact";
import { browserTest, settle } from "../../../lib/testing/browser.ts";
import { Dialogs } from "../../../ui/dialogs.tsx";
import { block } from "../../links/shared/consent.tsx";
import { revokeKeys } from "./revoke_keys.tsx";

async function answerDialog(answer?: boolean): Promise<void> {
  const listOpen = () => Dialogs().props.children as VNode<{ close: (answer?: boolean) => void }>[];
  while (!listOpen().length) await settle();
  listOpen()[0].props.close(answer);
}

for (const keepLinks of [undefined, false, true]) {
  browserTest(`revoking a key that made links follows the answer: ${keepLinks ?? "Cancel"}`, async ({ gateway }) => {
    gateway.onRpc("AuthService/ListAccessKeys", () => ({ keys: [{ keyId: "phone", linkCount: 1 }, { keyId: "pc" }] }));
    const requests = gateway.onRpc("AuthService/EndAccessKey", () => ({}));
    const [isRevoked] = await Promise.all([revokeKeys([{ keyId: "phone" }]), answerDialog(keepLinks)]);
    equal([isRevoked, requests], keepLinks === undefined ? [false, []] : [true, [{ keyId: "phone", keepLinks }]]);
  });
}

browserTest("Block only sends its request once it's confirmed", async ({ gateway }) => {
  const requests = gateway.onRpc("SharingService/AnswerShares", () => ({}));
  await Promise.all([block("cancelled@example.org"), answerDialog()]);
  await Promise.all([block("eve@example.org"), answerDialog(true)]);
  equal(requests, [{ ownerEmail: "eve@example.org", answer: "block" }]);
});
