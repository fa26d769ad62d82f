import { deepStrictEqual } from "node:assert";
import { parseLink } from "./links.ts";

Deno.test("links can point to websites, email addresses and files in the same folder", () => {
  deepStrictEqual(["https://a.example/b?c#d", "HTTP://a.example", "mailto:ngo@a.example"].map(parseLink), [
    { outside: "https://a.example/b?c#d" },
    { outside: "http://a.example/" },
    { outside: "mailto:ngo@a.example" },
  ]);
  deepStrictEqual(["Notes.md", "./Mont%20Cameroun.jpg#top", "100%.txt"].map(parseLink), [
    { sibling: "Notes.md" },
    { sibling: "Mont Cameroun.jpg" },
    { sibling: "100%.txt" },
  ]);
});

Deno.test("links to scripts, other URL schemes and other paths on this site are blocked", () => {
  const urls = [
    "javascript:alert(1)",
    " java\nscript:alert(1)",
    "JaVaScRiPt:alert(1)",
    "data:text/html,<script>alert(1)</script>",
    "file:///etc/passwd",
    "blob:https://a.example/1",
    "//a.example",
    "/account",
    "../x",
    "\\\\host\\share",
    "#top",
    "",
  ];
  deepStrictEqual(urls.filter((url) => parseLink(url)), []);
});
