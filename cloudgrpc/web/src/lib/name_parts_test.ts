import { deepStrictEqual } from "node:assert";
import { fileExtension, tailStart } from "./name_parts.ts";

Deno.test("file extension must be short, and can't be a number or the whole name", () => {
  const names = ["a.PDF", "a.tar.gz", "a.7z", "Chapter 1.2", ".profile", "Mr. Ndi", "a"];
  deepStrictEqual(names.map(fileExtension), [".PDF", ".gz", ".7z", "", "", "", ""]);
});

Deno.test("name truncation keeps the distinguishing end of camera file names", () => {
  const names = ["IMG_20260314_101502.jpg", "IMG-20260314-WA0007.jpg", "1773483302123456.jpg", "Notes.md"];
  deepStrictEqual(names.map((name) => name.slice(tailStart(name, false))), [
    "101502.jpg",
    "WA0007.jpg",
    "3456.jpg",
    ".md",
  ]);
});
