import { endingOf, tailAt } from "./name_parts.ts";
import { assertEquals } from "./testing.ts";

Deno.test("an ending is short, and neither a number nor the whole name", () => {
  const names = ["a.PDF", "a.tar.gz", "a.7z", "Chapter 1.2", ".profile", "Mr. Ndi", "a"];
  assertEquals(names.map(endingOf), [".PDF", ".gz", ".7z", "", "", "", ""]);
});

Deno.test("what tells a camera's names apart is never cut", () => {
  const names = ["IMG_20260314_101502.jpg", "IMG-20260314-WA0007.jpg", "1773483302123456.jpg", "Notes.md"];
  assertEquals(names.map((name) => name.slice(tailAt(name, false))), ["101502.jpg", "WA0007.jpg", "3456.jpg", ".md"]);
});
