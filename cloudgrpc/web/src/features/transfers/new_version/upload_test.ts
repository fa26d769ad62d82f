import { deepStrictEqual as equal } from "node:assert";
import { setCacheOwner } from "../../../lib/offline.ts";
import { account } from "../../../lib/session.ts";
import { browserTest } from "../../../lib/testing/browser.ts";
import { answerDialogs } from "../../../ui/testing/dialogs.ts";
import { confirmVersion } from "./upload.ts";

const ALICE = { userId: "alice", email: "alice@example.org" };

browserTest("new version of a public file replaces nothing on Cancel", async ({ gateway }) => {
  account.value = ALICE;
  gateway.onRpc("FileService/ResolvePath", () => ({ audience: { publicLinks: 1 } }));
  gateway.onRpc("HistoryService/ListVersions", () => ({ versions: [{ version: 1, madeByEmail: ALICE.email }] }));
  equal(await answerDialogs(confirmVersion("public")), undefined);
  equal(await answerDialogs(confirmVersion("public"), true), 1);
});

browserTest("replacing someone else's version needs each account's own agreement", async ({ gateway }) => {
  account.value = ALICE;
  await setCacheOwner(ALICE.userId);
  gateway.onRoute("POST /clear-cache", () => new Response());
  gateway.onRpc("FileService/ResolvePath", () => ({}));
  const versions = [{ version: 1, madeByEmail: ALICE.email }, { version: 2, madeByEmail: "carol@example.org" }];
  gateway.onRpc("HistoryService/ListVersions", () => ({ versions }));
  equal(await answerDialogs(confirmVersion("plan")), undefined);
  equal(await answerDialogs(confirmVersion("plan"), true), 2);
  equal(await answerDialogs(confirmVersion("plan")), 2);
  account.value = { userId: "bob", email: "bob@example.org" };
  await setCacheOwner("bob");
  equal(await answerDialogs(confirmVersion("plan")), undefined);
});
