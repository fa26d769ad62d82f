import { assertEquals } from "../../../lib/testing.ts";
import type { Entry } from "../entries.ts";
import { BY_NAME, clicked, comparing, merged, ordered, sortedAgain } from "./sorting.ts";

function entry(name: string, more: Partial<Entry> = {}): Entry {
  return { id: name, name, isFolder: false, size: 0, modifiedAt: new Date(0), ...more } as Entry;
}

const compare = comparing();
const names = (entries: Entry[]) => entries.map(({ name }) => name);

Deno.test("names are sorted as people expect, folders first", () => {
  const entries = ["photo 10", "Zoé", "été", "photo 2", "Eté 2"].map((name) => entry(name));
  const all = [...entries, entry("zz", { isFolder: true })].sort(compare);
  assertEquals(names(all), ["zz", "été", "Eté 2", "photo 2", "photo 10", "Zoé"]);
});

Deno.test("a listing that is read again keeps its order, with new and renamed files in their places", () => {
  const known = ["a", "b", "c", "d"].map((name) => entry(name));
  const fresh = [entry("d"), entry("bb"), entry("a"), { ...entry("zz"), id: "c" }];
  assertEquals(names(sortedAgain(known, fresh, compare)), ["a", "bb", "d", "zz"]);
});

Deno.test("sorting again gives the same as sorting", () => {
  const random = (n: number) => `${(n * 7919) % 1009} ${n % 3 ? "é" : "E"}`;
  const all = [...Array(500).keys()].map((n) => entry(random(n), { isFolder: n % 7 === 0 }));
  const first = all.slice(0, 200).sort(compare);
  assertEquals(names(sortedAgain(first, all, compare)), names(all.toSorted(compare)));
  assertEquals(names(merged(first, all.slice(200).sort(compare), compare)), names(all.toSorted(compare)));
});

Deno.test("sizes sort files apart from folders, and equal ones stay in the order of names", () => {
  const all = [
    entry("y", { isFolder: true }),
    entry("a", { size: 1 }),
    entry("b", { size: 5 }),
    entry("c", { size: 1 }),
  ];
  assertEquals(names(ordered(all, { column: "size", isDown: true })), ["y", "b", "a", "c"]);
  assertEquals(names(ordered(all, { column: "name", isDown: true })), ["y", "c", "b", "a"]);
});

Deno.test("the first click on a column shows the newest and largest first, the second the others", () => {
  const newest = clicked(BY_NAME, "changed");
  assertEquals([newest, clicked(newest, "changed")], [{ column: "changed", isDown: true }, {
    column: "changed",
    isDown: false,
  }]);
  assertEquals(clicked(newest, "name"), BY_NAME);
});
