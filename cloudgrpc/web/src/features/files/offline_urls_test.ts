import { notStrictEqual, strictEqual } from "node:assert";
import { contentUrl, OWN_ROOT, toEntry } from "./entries.ts";

function copy(modifiedAt: string) {
  const entry = toEntry({ fileId: "ab12", filename: "marks.csv", version: 2, modifiedAt }, OWN_ROOT);
  return { ...entry, offline: { checkedAt: 0, hasOriginal: true } };
}

Deno.test("a version number that's reused after a restore gets a new offline copy", () => {
  const before = copy("2026-03-01T10:00:00Z");
  notStrictEqual(contentUrl(before), contentUrl(copy("2026-03-02T10:00:00Z")));
  strictEqual(contentUrl(before), contentUrl(JSON.parse(JSON.stringify(before))));
});
