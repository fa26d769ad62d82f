import { deepStrictEqual } from "node:assert";
import { parseMarkdown } from "./markdown.ts";
import { TAGS, type Tree } from "./tree.ts";

/** Format trees compactly, such as p(text b(text)). */
function formatTrees(trees: Tree[]): string {
  return trees.map((tree) =>
    typeof tree === "string" ? tree : `${tree.tag}${tree.url ?? ""}(${formatTrees(tree.children)})`
  )
    .join("");
}

function parseAndFormat(text: string): string {
  return formatTrees(parseMarkdown(text));
}

Deno.test("headings start at h2, below the page heading", () => {
  deepStrictEqual(parseAndFormat("# A\n\n###### B"), "h2(A)h6(B)");
});

Deno.test("inline formatting preserves emphasis, code and line breaks", () => {
  deepStrictEqual(parseAndFormat("a **b** _c_ ~~d~~ `<e>&amp;`  \nf\\*"), "p(a b(b) i(c) s(d) code(<e>&amp;)br()f*)");
});

Deno.test("lists support nesting, numbering and task items", () => {
  deepStrictEqual(parseAndFormat("- a\n  1. b\n- [x] c\n- [ ] d"), "ul(li(aol(li(b)))li(☑ c)li(☐ d))");
  deepStrictEqual(parseMarkdown("3. a").map((tree) => (tree as { start: number }).start), [3]);
});

Deno.test("tables have a header and body rows", () => {
  deepStrictEqual(parseAndFormat("|a|b|\n|-|-:|\n|1|2|"), "table(thead(tr(th(a)th(b)))tbody(tr(td(1)td(2))))");
});

Deno.test("code blocks are preserved verbatim", () => {
  deepStrictEqual(parseAndFormat("```html\n<b>&lt;\n```\n\n> q"), "pre(<b>&lt;)blockquote(p(q))");
});

Deno.test("links and images keep their URLs for the renderer", () => {
  deepStrictEqual(
    parseAndFormat("[a](https://b.example 'c') ![d](e.png) https://f.example"),
    [
      "p(ahttps://b.example(a) imge.png(d) ahttps://f.example(https://f.example))",
    ].join(),
  );
});

Deno.test("HTML entities are decoded", () => {
  deepStrictEqual(
    parseAndFormat("caf&eacute; &amp; &#8364; &#x20AC; &laquo;x&raquo; &unknown; &ccedil;a"),
    "p(café & € € «x» &unknown; ça)",
  );
});

Deno.test("HTML tags are stripped, and their content is kept as plain text", () => {
  deepStrictEqual(parseAndFormat("a <b onclick=x>b</b><br>c"), "p(a bbr()c)");
  deepStrictEqual(parseAndFormat("<script>alert(1)</script>"), "p(alert(1))");
  deepStrictEqual(parseAndFormat("<!-- note -->\n\n<img src=x onerror=alert(1)>"), "");
  deepStrictEqual(parseAndFormat("a &lt;script&gt;"), "p(a <script>)");
});

Deno.test("parser outputs only allowed tags for any input", () => {
  const parts = [
    "# ",
    "- ",
    "> ",
    "`",
    "```\n",
    "**",
    "[x](y)",
    "<i>",
    "|a|\n|-|\n",
    "\n\n",
    "&lt;",
    "<svg/onload=z>",
    "\\",
    "![",
    "~~",
    "1. ",
  ];
  let seed = 1;
  const next = () => seed = seed * 48271 % 2147483647;
  const tags = new Set<string>();
  const collect = (tree: Tree) => {
    if (typeof tree === "string") return;
    tags.add(tree.tag);
    tree.children.forEach(collect);
  };
  for (let round = 0; round < 300; round++) {
    parseMarkdown(Array.from({ length: 40 }, () => parts[next() % parts.length]).join("")).forEach(collect);
  }
  deepStrictEqual([...tags].filter((tag) => !(TAGS as readonly string[]).includes(tag)), []);
});
