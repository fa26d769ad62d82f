import { deepStrictEqual } from "node:assert";
import { findMissing, hasRoom, toKeys } from "./items.ts";

const MB = 1 << 20;

function part(name: string, version: number, bytes = MB) {
  return { url: `/files/ab12/${name}?version=${version}&offline=1`, bytes };
}

Deno.test("a new version is downloaded again, but a renamed file isn't", () => {
  const missing = findMissing([part("b", 1), part("a", 2)], toKeys([part("a", 1)]));
  deepStrictEqual(missing, [{ key: "/files/ab12?version=2&offline=1", bytes: MB }]);
});

Deno.test("a large file that is stored whole isn't downloaded again as ranges", () => {
  const film = part("film", 1, 5 * MB);
  deepStrictEqual(findMissing([film], new Set()).map(({ bytes }) => bytes), [2 * MB, 2 * MB, MB]);
  deepStrictEqual(findMissing([film], toKeys([film])), []);
});

Deno.test("offline copies leave room for files that are waiting to upload", () => {
  const estimate = { quota: 200 * MB, usage: 100 * MB };
  deepStrictEqual([hasRoom(10 * MB, estimate), hasRoom(90 * MB, estimate), hasRoom(90 * MB, {})], [true, false, true]);
});
