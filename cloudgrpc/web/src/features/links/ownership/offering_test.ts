import { deepStrictEqual as equal, rejects } from "node:assert";
import { browserTest } from "../../../lib/testing/browser.ts";
import { errorResponse } from "../../../lib/testing/fake_gateway.ts";
import { listParentMembers } from "./effects.tsx";
import { sendOffers } from "./offering.tsx";

const recipientEmail = "ben@example.org";
const PREVIEW = {
  offer: { folderId: "class", recipientEmail },
  changeToken: "seen",
  requestFolders: [{ fileId: "homework" }, { fileId: "marks" }],
};

browserTest("folder offer includes only the file requests that are still ticked", async ({ gateway }) => {
  const requests = gateway.onRpc("SharingService/OfferFolder", () => ({}));
  await sendOffers(PREVIEW, ["marks"]);
  equal(requests, [{ folderId: "class", recipientEmail, ifMatch: "seen" }, { folderId: "homework", recipientEmail }]);
});

browserTest("no file request is offered if the folder changed after its preview", async ({ gateway }) => {
  const requests = gateway.onRpc("SharingService/OfferFolder", () => errorResponse("precondition_failed"));
  await rejects(sendOffers(PREVIEW, []), { code: "precondition_failed" });
  equal(requests.length, 1);
});

Deno.test("only people whom the server would add count as the parent's members", () => {
  const member = { email: "ann@example.org", isReplaceable: true };
  const ended = [member, { email: "blocked@example.org" }, { kind: "invitation_link", isReplaceable: true }];
  equal(listParentMembers({ ended }), [member]);
});
