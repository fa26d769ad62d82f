import { assertEquals } from "../../../lib/testing.ts";
import { parseMarkdown } from "./markdown.ts";
import { TAGS, type Tree } from "./tree.ts";

/** Format trees compactly, such as p(text b(text)). */
function short(trees: Tree[]): string {
  return trees.map((tree) => typeof tree === "string" ? tree : `${tree.tag}${tree.url ?? ""}(${short(tree.children)})`)
    .join("");
}

function read(text: string): string {
  return short(parseMarkdown(text));
}

Deno.test("headings begin below the heading of the page", () => {
  assertEquals(read("# A\n\n###### B"), "h2(A)h6(B)");
});

Deno.test("text keeps its emphasis, code and breaks", () => {
  assertEquals(read("a **b** _c_ ~~d~~ `<e>&amp;`  \nf\\*"), "p(a b(b) i(c) s(d) code(<e>&amp;)br()f*)");
});

Deno.test("lists nest, count and have tasks", () => {
  assertEquals(read("- a\n  1. b\n- [x] c\n- [ ] d"), "ul(li(aol(li(b)))li(☑ c)li(☐ d))");
  assertEquals(parseMarkdown("3. a").map((tree) => (tree as { start: number }).start), [3]);
});

Deno.test("tables have heads and rows", () => {
  assertEquals(read("|a|b|\n|-|-:|\n|1|2|"), "table(thead(tr(th(a)th(b)))tbody(tr(td(1)td(2))))");
});

Deno.test("code stays as it is", () => {
  assertEquals(read("```html\n<b>&lt;\n```\n\n> q"), "pre(<b>&lt;)blockquote(p(q))");
});

Deno.test("links and pictures keep their address for whoever shows them", () => {
  assertEquals(
    read("[a](https://b.example 'c') ![d](e.png) https://f.example"),
    [
      "p(ahttps://b.example(a) imge.png(d) ahttps://f.example(https://f.example))",
    ].join(),
  );
});

Deno.test("character references become letters", () => {
  assertEquals(
    read("caf&eacute; &amp; &#8364; &#x20AC; &laquo;x&raquo; &unknown; &ccedil;a"),
    "p(café & € € «x» &unknown; ça)",
  );
});

Deno.test("HTML loses its tags, and its text stays text", () => {
  assertEquals(read("a <b onclick=x>b</b><br>c"), "p(a bbr()c)");
  assertEquals(read("<script>alert(1)</script>"), "p(alert(1))");
  assertEquals(read("<!-- note -->\n\n<img src=x onerror=alert(1)>"), "");
  assertEquals(read("a &lt;script&gt;"), "p(a <script>)");
});

Deno.test("only known tags come out, whatever goes in", () => {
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
  assertEquals([...tags].filter((tag) => !(TAGS as readonly string[]).includes(tag)), []);
});
