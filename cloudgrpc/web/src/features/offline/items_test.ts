import { deepStrictEqual } from "node:assert";
import { findMissing, hasRoom, needsConsent, toKeys } from "./items.ts";

const MB = 1 << 20;

function part(name: string, version: number, bytes = MB) {
  return { url: `/files/ab12/${name}?version=${version}&offline=1`, bytes };
}

Deno.test("a new version is downloaded again, but a renamed file isn't", () => {
  deepStrictEqual(findMissing([part("b", 1), part("a", 2)], toKeys([part("a", 1)])), [part("a", 2)]);
});

Deno.test("only a large download that the user hasn't agreed to needs consent", () => {
  const film = part("film", 1, 80 * MB);
  deepStrictEqual(needsConsent([part("note", 2)], []), false);
  deepStrictEqual(needsConsent([film], []), true);
  deepStrictEqual(needsConsent([film, part("note", 2)], [film]), false);
  deepStrictEqual(needsConsent([part("film", 2, 80 * MB)], [film]), true);
});

Deno.test("offline copies leave room for files that are waiting to upload", () => {
  const estimate = { quota: 200 * MB, usage: 100 * MB };
  deepStrictEqual([hasRoom(10 * MB, estimate), hasRoom(90 * MB, estimate), hasRoom(90 * MB, {})], [true, false, true]);
});
