import { assertEquals } from "../../../lib/testing.ts";
import { linkOf } from "./links.ts";

Deno.test("links lead to the web, to mail, and to files in the same folder", () => {
  assertEquals(["https://a.example/b?c#d", "HTTP://a.example", "mailto:ngo@a.example"].map(linkOf), [
    { outside: "https://a.example/b?c#d" },
    { outside: "http://a.example/" },
    { outside: "mailto:ngo@a.example" },
  ]);
  assertEquals(["Notes.md", "./Mont%20Cameroun.jpg#top", "100%.txt"].map(linkOf), [
    { sibling: "Notes.md" },
    { sibling: "Mont Cameroun.jpg" },
    { sibling: "100%.txt" },
  ]);
});

Deno.test("links with scripts, to other schemes and to other places of this site lead nowhere", () => {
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
  assertEquals(urls.filter((url) => linkOf(url)), []);
});
