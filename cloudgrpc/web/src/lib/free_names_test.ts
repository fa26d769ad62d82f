import { freeName, numbered } from "./free_names.ts";
import { assertEquals } from "./testing.ts";

Deno.test("a free name stays as it is", () => {
  assertEquals(freeName("Notes.md", ["notes.md"]), "Notes.md");
});

Deno.test("a taken name gets the lowest free number before its ending", () => {
  assertEquals(freeName("Notes.md", ["Notes.md", "Notes (2).md", "Notes (4).md"]), "Notes (3).md");
});

Deno.test("both ways to write an accent mean the same name", () => {
  assertEquals(freeName("e\u0301te\u0301", ["\u00e9t\u00e9"]), "e\u0301te\u0301 (2)");
});

Deno.test("a name without an ending gets its number at the end", () => {
  assertEquals([numbered(".env", 2), numbered("Photos", 3)], [".env (2)", "Photos (3)"]);
});

Deno.test("a long name is cut so that the number fits", () => {
  const name = numbered("é".repeat(125) + ".txt", 2);
  assertEquals([new TextEncoder().encode(name).length <= 255, name.endsWith("é (2).txt")], [true, true]);
});
