import { deepStrictEqual as equal } from "node:assert";
import { browserTest, settle } from "../../../lib/testing/browser.ts";
import { errorResponse } from "../../../lib/testing/fake_gateway.ts";
import { Dialogs } from "../../../ui/dialogs.tsx";
import { confirmAccessChange } from "./access_change.tsx";

/** Return whether a move goes ahead if the user cancels every question. */
async function moveWithoutAgreeing(): Promise<boolean> {
  let isAllowed: boolean | undefined;
  confirmAccessChange("move", ["file"], { targetFolderId: "folder" }).then((result) => isAllowed = result);
  while (isAllowed === undefined) {
    await settle();
    for (const dialog of Dialogs().props.children) dialog.props.close();
  }
  return isAllowed;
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
