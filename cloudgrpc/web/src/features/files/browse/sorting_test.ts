import { deepStrictEqual } from "node:assert";
import type { Entry } from "../entries.ts";
import { BY_NAME, createComparator, mergeSorted, nextSortOrder, sortEntries, sortIncrementally } from "./sorting.ts";

function makeEntry(name: string, more: Partial<Entry> = {}): Entry {
  return { id: name, name, isFolder: false, size: 0, modifiedAt: new Date(0), ...more } as Entry;
}

const compare = createComparator();
const names = (entries: Entry[]) => entries.map(({ name }) => name);

Deno.test("sorting by name uses natural order, with folders first", () => {
  const entries = ["photo 10", "Zoé", "été", "photo 2", "Eté 2"].map((name) => makeEntry(name));
  const all = [...entries, makeEntry("zz", { isFolder: true })].sort(compare);
  deepStrictEqual(names(all), ["zz", "été", "Eté 2", "photo 2", "photo 10", "Zoé"]);
});

Deno.test("re-sorting a refreshed listing keeps its order and positions new and renamed files", () => {
  const known = ["a", "b", "c", "d"].map((name) => makeEntry(name));
  const fresh = [makeEntry("d"), makeEntry("bb"), makeEntry("a"), { ...makeEntry("zz"), id: "c" }];
  deepStrictEqual(names(sortIncrementally(known, fresh, compare)), ["a", "bb", "d", "zz"]);
});

Deno.test("incremental sorting gives the same result as a full sort", () => {
  const random = (n: number) => `${(n * 7919) % 1009} ${n % 3 ? "é" : "E"}`;
  const all = [...Array(500).keys()].map((n) => makeEntry(random(n), { isFolder: n % 7 === 0 }));
  const first = all.slice(0, 200).sort(compare);
  deepStrictEqual(names(sortIncrementally(first, all, compare)), names(all.toSorted(compare)));
  deepStrictEqual(names(mergeSorted(first, all.slice(200).sort(compare), compare)), names(all.toSorted(compare)));
});

Deno.test("sorting by size keeps folders first and breaks ties by name", () => {
  const all = [
    makeEntry("y", { isFolder: true }),
    makeEntry("a", { size: 1 }),
    makeEntry("b", { size: 5 }),
    makeEntry("c", { size: 1 }),
  ];
  deepStrictEqual(names(sortEntries(all, { column: "size", isDown: true })), ["y", "b", "a", "c"]);
  deepStrictEqual(names(sortEntries(all, { column: "name", isDown: true })), ["y", "c", "b", "a"]);
});

Deno.test("column header click sorts newest or largest first, and a second click reverses it", () => {
  const newest = nextSortOrder(BY_NAME, "changed");
  deepStrictEqual([newest, nextSortOrder(newest, "changed")], [{ column: "changed", isDown: true }, {
    column: "changed",
    isDown: false,
  }]);
  deepStrictEqual(nextSortOrder(newest, "name"), BY_NAME);
});
