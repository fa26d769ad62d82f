import { deepStrictEqual as equal } from "node:assert";
import { browserTest } from "../../../lib/testing/browser.ts";
import { answerDialogs } from "../../../ui/testing/dialogs.ts";
import { revokeKeys } from "./revoke_keys.tsx";

for (const keepLinks of [undefined, false, true]) {
  browserTest(`revoking a key that made links follows the answer: ${keepLinks ?? "Cancel"}`, async ({ gateway }) => {
    gateway.onRpc("AuthService/ListAccessKeys", () => ({ keys: [{ keyId: "phone", linkCount: 1 }, { keyId: "pc" }] }));
    const requests = gateway.onRpc("AuthService/EndAccessKey", () => ({}));
    const isRevoked = await answerDialogs(revokeKeys([{ keyId: "phone" }]), keepLinks);
    equal([isRevoked, requests], keepLinks === undefined ? [false, []] : [true, [{ keyId: "phone", keepLinks }]]);
  });
}
