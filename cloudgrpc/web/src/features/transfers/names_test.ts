import { assertEquals } from "../../lib/testing.ts";
import { folderOf, joined, momentName, nameOf, takeName } from "./names.ts";

Deno.test("files that are given with one name get numbers", () => {
  const taken = new Set(["a.jpg"]);
  assertEquals(["a.jpg", "b.jpg", "a.jpg"].map((name) => takeName(name, taken)), ["a (2).jpg", "b.jpg", "a (3).jpg"]);
});

Deno.test("a path is split at its last slash", () => {
  assertEquals([folderOf("a/b/c.txt"), nameOf("a/b/c.txt")], ["a/b", "c.txt"]);
  assertEquals([folderOf("c.txt"), nameOf("c.txt")], ["", "c.txt"]);
  assertEquals([joined("", "c"), joined("a", "c")], ["c", "a/c"]);
});

Deno.test("only pictures without a name of their own are named after their moment", () => {
  const at = new Date(2026, 11, 5, 9, 7, 3);
  assertEquals(momentName("image.png", at), "2026-12-05 09.07.03.png");
  assertEquals(momentName("image (2).png", at), "image (2).png");
  assertEquals(momentName("Reçu.jpg", at), "Reçu.jpg");
});
