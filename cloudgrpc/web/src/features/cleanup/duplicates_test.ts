import { deepStrictEqual } from "node:assert";
import { getCopiesToDelete, getCopyToKeep, getExtraCopies } from "./duplicates.ts";

const GROUP = [{ id: "a", isInUse: true }, { id: "b", isInUse: true }, { id: "c", isInUse: false }];

function joinIds(copies: { id: string }[]): string {
  return copies.map(({ id }) => id).join("");
}

Deno.test("duplicate removal always keeps one copy, even if all are selected", () => {
  const outcomes = ["", "a", "ab", "bc", "abc"].map((letters) => {
    const picked = new Set(letters);
    return `${joinIds(getCopiesToDelete(GROUP, picked))} for ${getCopyToKeep(GROUP, picked).id}`;
  });
  deepStrictEqual(outcomes, [" for a", "a for b", "ab for c", "bc for a", "bc for a"]);
});

Deno.test("extra duplicates exclude the first copy and any copy in use", () => {
  deepStrictEqual(joinIds(getExtraCopies(GROUP)), "c");
  deepStrictEqual(joinIds(getExtraCopies([GROUP[2], GROUP[0]])), "");
});
