import { deepStrictEqual as equal } from "node:assert";
import { OWN_ROOT, toEntry } from "../entries.ts";
import { chooseVersion } from "./views.ts";

function exam(version: number, fileSize = "10") {
  return toEntry({ fileId: "id", filename: "a.txt", version, fileSize, modifiedAt: `2026-03-0${version}` }, OWN_ROOT);
}

Deno.test("an offline copy opens if it's current or the server can't be reached, and has its own date", () => {
  const copy = { ...exam(1), offline: { checkedAt: 1, hasOriginal: true } };
  const cases = [
    { listed: exam(1), isReachable: true, requested: 0, version: 1, isCopy: true },
    { listed: exam(2), isReachable: true, requested: 0, version: 2, isCopy: false },
    { listed: exam(1, "11"), isReachable: true, requested: 0, version: 1, isCopy: false },
    { listed: exam(2), isReachable: false, requested: 0, version: 1, isCopy: true },
    { listed: exam(2), isReachable: true, requested: 1, version: 1, isCopy: true },
  ];
  for (const { listed, version, isCopy, ...options } of cases) {
    const viewed = chooseVersion(listed, copy, options);
    equal([viewed.version, viewed.modifiedAt, !!viewed.offline], [version, exam(version).modifiedAt, isCopy]);
  }
});
