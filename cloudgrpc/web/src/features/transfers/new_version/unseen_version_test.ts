import { strictEqual } from "node:assert";
import { findUnseenVersion } from "./unseen_version.ts";

/** The authors are oldest first, and the user is "me". */
function findUnseen(authors: string[], downloaded?: number): number | undefined {
  const versions = authors.map((madeByEmail, index) => ({ version: index + 1, madeByEmail })).reverse();
  return findUnseenVersion(versions, downloaded, "me")?.version;
}

Deno.test("without a download record, only someone else's latest version is unseen", () => {
  strictEqual(findUnseen(["me", "colleague"]), 2);
  strictEqual(findUnseen(["colleague", "me"]), undefined);
});

Deno.test("with a download record, anyone else's later version is unseen", () => {
  strictEqual(findUnseen(["me", "colleague", "me"], 1), 2);
  strictEqual(findUnseen(["me", "colleague"], 2), undefined);
});
