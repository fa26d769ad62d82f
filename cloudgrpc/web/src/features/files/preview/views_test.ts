import { deepStrictEqual } from "node:assert";
import { fileKind } from "../../../lib/kinds.ts";
import { chooseView } from "./views.ts";

function chooseViews(files: Record<string, string>): string[] {
  return Object.entries(files).map(([name, mime]) => chooseView({ name, mime, kind: fileKind(name, mime) }));
}

Deno.test("preview uses a dedicated viewer for images, video, audio, PDF and Markdown", () => {
  const files = { "a.JPG": "", "b": "video/mp4", "c.mp3": "", "d.pdf": "", "Notes.md": "", "e": "text/markdown" };
  deepStrictEqual(chooseViews(files), ["picture", "video", "audio", "pdf", "markdown", "markdown"]);
});

Deno.test("preview shows code, CSV and unknown file types as text", () => {
  const files = { "a.py": "", "b.csv": "text/csv", "Makefile": "", ".env": "", "c": "application/octet-stream" };
  deepStrictEqual(chooseViews(files), ["text", "text", "text", "text", "text"]);
});

Deno.test("preview shows files that may contain scripts as text, regardless of name or type", () => {
  const files = {
    "a.svg": "image/svg+xml",
    "b.html": "",
    "c.png": "image/svg+xml",
    "d.SVG": "image/png",
    "e": "text/html",
  };
  deepStrictEqual(chooseViews(files), ["text", "text", "text", "text", "text"]);
});

Deno.test("preview supports Office files, but not archives or executables", () => {
  deepStrictEqual(chooseViews({ "a.zip": "", "b.docx": "", "c.ods": "", "d.exe": "" }), [
    "none",
    "word",
    "none",
    "none",
  ]);
  deepStrictEqual(chooseViews({ "a.XLSM": "", "b.ppsx": "application/zip", "c.pot": "" }), [
    "sheets",
    "slides",
    "text",
  ]);
});
