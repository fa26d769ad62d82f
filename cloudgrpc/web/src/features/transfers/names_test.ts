import { deepStrictEqual } from "node:assert";
import { basename, dirname, joinPath, reserveName, timestampedName } from "./names.ts";

Deno.test("duplicate file names are numbered", () => {
  const taken = new Set(["a.jpg"]);
  deepStrictEqual(["a.jpg", "b.jpg", "a.jpg"].map((name) => reserveName(name, taken)), [
    "a (2).jpg",
    "b.jpg",
    "a (3).jpg",
  ]);
});

Deno.test("path splitting separates folder and name at the last slash", () => {
  deepStrictEqual([dirname("a/b/c.txt"), basename("a/b/c.txt")], ["a/b", "c.txt"]);
  deepStrictEqual([dirname("c.txt"), basename("c.txt")], ["", "c.txt"]);
  deepStrictEqual([joinPath("", "c"), joinPath("a", "c")], ["c", "a/c"]);
});

Deno.test("timestamp names are given only to images with a generic name", () => {
  const at = new Date(2026, 11, 5, 9, 7, 3);
  deepStrictEqual(timestampedName("image.png", at), "2026-12-05 09.07.03.png");
  deepStrictEqual(timestampedName("image (2).png", at), "image (2).png");
  deepStrictEqual(timestampedName("Reçu.jpg", at), "Reçu.jpg");
});
