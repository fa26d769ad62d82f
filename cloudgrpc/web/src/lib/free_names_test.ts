import { deepStrictEqual } from "node:assert";
import { freeName, numberedName } from "./free_names.ts";

Deno.test("freeName returns an available name unchanged", () => {
  deepStrictEqual(freeName("Notes.md", ["notes.md"]), "Notes.md");
});

Deno.test("freeName adds the lowest available number before the file extension", () => {
  deepStrictEqual(freeName("Notes.md", ["Notes.md", "Notes (2).md", "Notes (4).md"]), "Notes (3).md");
});

Deno.test("freeName treats composed and decomposed accents as the same name", () => {
  deepStrictEqual(freeName("e\u0301te\u0301", ["\u00e9t\u00e9"]), "e\u0301te\u0301 (2)");
});

Deno.test("numbering appends the number to a name with no file extension", () => {
  deepStrictEqual([numberedName(".env", 2), numberedName("Photos", 3)], [".env (2)", "Photos (3)"]);
});

Deno.test("numbering truncates a long name so the number fits", () => {
  const name = numberedName("é".repeat(125) + ".txt", 2);
  deepStrictEqual([new TextEncoder().encode(name).length <= 255, name.endsWith("é (2).txt")], [true, true]);
});
