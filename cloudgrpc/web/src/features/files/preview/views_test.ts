import { kindOf } from "../../../lib/kinds.ts";
import { assertEquals } from "../../../lib/testing.ts";
import { viewOf } from "./views.ts";

function viewsOf(files: Record<string, string>): string[] {
  return Object.entries(files).map(([name, mime]) => viewOf({ name, mime, kind: kindOf(name, mime) }));
}

Deno.test("what browsers can show has a view of its own", () => {
  const files = { "a.JPG": "", "b": "video/mp4", "c.mp3": "", "d.pdf": "", "Notes.md": "", "e": "text/markdown" };
  assertEquals(viewsOf(files), ["picture", "video", "audio", "pdf", "markdown", "markdown"]);
});

Deno.test("code, tables and files of unknown kinds are looked at as text", () => {
  const files = { "a.py": "", "b.csv": "text/csv", "Makefile": "", ".env": "", "c": "application/octet-stream" };
  assertEquals(viewsOf(files), ["text", "text", "text", "text", "text"]);
});

Deno.test("files that may contain scripts are text, whatever their name or type says", () => {
  const files = {
    "a.svg": "image/svg+xml",
    "b.html": "",
    "c.png": "image/svg+xml",
    "d.SVG": "image/png",
    "e": "text/html",
  };
  assertEquals(viewsOf(files), ["text", "text", "text", "text", "text"]);
});

Deno.test("Office files have a reader, and archives and programs no view", () => {
  assertEquals(viewsOf({ "a.zip": "", "b.docx": "", "c.ods": "", "d.exe": "" }), ["none", "word", "none", "none"]);
  assertEquals(viewsOf({ "a.XLSM": "", "b.ppsx": "application/zip", "c.pot": "" }), ["sheets", "slides", "text"]);
});
