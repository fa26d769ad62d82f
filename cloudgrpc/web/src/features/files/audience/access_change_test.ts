import { deepStrictEqual as equal } from "node:assert";
import { browserTest } from "../../../lib/testing/browser.ts";
import { answerDialogs } from "../../../ui/testing/dialogs.ts";
import { errorResponse } from "../../../lib/testing/fake_gateway.ts";
import { confirmAccessChange } from "./access_change.tsx";

/** Return whether a move goes ahead if the user cancels every question. */
function moveWithoutAgreeing(): Promise<boolean> {
  return answerDialogs(confirmAccessChange("move", ["file"], { targetFolderId: "folder" }));
}

browserTest("move that changes no one's access needs no confirmation", async ({ gateway }) => {
  gateway.onRpc("SharingService/PreviewAccessChange", () => ({}));
  equal(await moveWithoutAgreeing(), true);
});

for (const change of ["gained", "lost"]) {
  for (const readers of ["people", "publicLinks", "invitationLinks"]) {
    browserTest(`move needs confirmation if access is ${change} through ${readers}`, async ({ gateway }) => {
      gateway.onRpc("SharingService/PreviewAccessChange", () => ({ [change]: { [readers]: 1 } }));
      equal(await moveWithoutAgreeing(), false);
    });
  }
}

browserTest("move is cancelled if the server can't say who would get access", async ({ gateway }) => {
  gateway.onRpc("SharingService/PreviewAccessChange", () => errorResponse("internal", 500));
  equal(await moveWithoutAgreeing(), false);
});
