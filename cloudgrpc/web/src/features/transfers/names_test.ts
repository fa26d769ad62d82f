import { assertEquals } from "../../lib/testing.ts";
import { basename, dirname, joinPath, reserveName, timestampedName } from "./names.ts";

Deno.test("duplicate file names are numbered", () => {
  const taken = new Set(["a.jpg"]);
  assertEquals(["a.jpg", "b.jpg", "a.jpg"].map((name) => reserveName(name, taken)), [
    "a (2).jpg",
    "b.jpg",
    "a (3).jpg",
  ]);
});

Deno.test("path splitting separates folder and name at the last slash", () => {
  assertEquals([dirname("a/b/c.txt"), basename("a/b/c.txt")], ["a/b", "c.txt"]);
  assertEquals([dirname("c.txt"), basename("c.txt")], ["", "c.txt"]);
  assertEquals([joinPath("", "c"), joinPath("a", "c")], ["c", "a/c"]);
});

Deno.test("timestamp names are given only to images with a generic name", () => {
  const at = new Date(2026, 11, 5, 9, 7, 3);
  assertEquals(timestampedName("image.png", at), "2026-12-05 09.07.03.png");
  assertEquals(timestampedName("image (2).png", at), "image (2).png");
  assertEquals(timestampedName("Reçu.jpg", at), "Reçu.jpg");
});
