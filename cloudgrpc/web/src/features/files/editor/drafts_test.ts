import { deepStrictEqual as equal } from "node:assert";
import { account } from "../../../lib/session.ts";
import { browserTest } from "../../../lib/testing/browser.ts";
import { errorResponse, type FakeGateway } from "../../../lib/testing/fake_gateway.ts";
import { CACHE_OWNER } from "../../../lib/unsaved_work.ts";
import { type Draft, getStoredDraft, recordPendingSave, saveVersion, storeDraft } from "./drafts.ts";

const DRAFT: Draft = {
  key: "notes",
  name: "notes.txt",
  mime: "text/plain",
  version: 1,
  saved: "original",
  text: "my edit",
  form: { encoding: "utf-8", hasMark: false, newline: "\n", isMixed: false },
  unanswered: [],
};

/** Serve a file that has moved on to version 2. Return its state, which a successful save changes. */
function serveSecondVersion(gateway: FakeGateway, text: string): { version: number; text: string } {
  const file = { version: 2, text };
  gateway.onRpc("FileService/ResolvePath", () => ({
    file: { fileId: DRAFT.key, filename: DRAFT.name, version: file.version },
  }));
  gateway.onRoute("GET /files/notes/notes.txt", () => new Response(file.text));
  gateway.onRoute("PUT /files", async ({ url, body }) => {
    if (Number(url.searchParams.get("expected_version")) !== file.version) return errorResponse("version_moved");
    file.text = await new Response(body).text();
    return Response.json({ version: ++file.version });
  });
  return file;
}

browserTest("editor doesn't overwrite someone else's change", async ({ gateway }) => {
  const file = serveSecondVersion(gateway, "their edit");
  const outcome = await saveVersion(recordPendingSave(DRAFT));
  equal(typeof outcome === "object" && outcome.version, 2);
  equal(file, { version: 2, text: "their edit" });
});

browserTest("editor saves over its own earlier save whose response was lost", async ({ gateway }) => {
  const file = serveSecondVersion(gateway, "my edit");
  equal(await saveVersion({ ...recordPendingSave(DRAFT), text: "my next edit" }), 3);
  equal(file.text, "my next edit");
});

browserTest("draft that undoes an unanswered save is kept, because the server may have that save", async () => {
  account.value = { userId: "alice" };
  localStorage.setItem(CACHE_OWNER, "alice");
  await storeDraft({ ...recordPendingSave(DRAFT), text: DRAFT.saved });
  equal((await getStoredDraft(DRAFT.key))?.text, DRAFT.saved);
  await storeDraft({ ...DRAFT, text: DRAFT.saved });
  equal(await getStoredDraft(DRAFT.key), undefined);
});
