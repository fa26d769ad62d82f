/** Read a Word file. This module is the bundle word.js. */
import mammoth from "mammoth";
import { type Tag, TAGS, type Tree } from "../preview/tree.ts";
import type { Page } from "./pages.ts";
import { packed, type Parts, serve } from "./reader.ts";
import { parseXml, type XmlElement } from "./xml.ts";

const MAX_BYTES = 8 << 20; // some hundred pages
// The page's own heading is the name of the file.
const RENAMED = new Map(Object.entries({ h1: "h2", h2: "h3", h3: "h4", h4: "h5", h5: "h6", strong: "b", em: "i" }));

async function readWord(parts: Parts): Promise<Page[]> {
  const { value } = await mammoth.convertToHtml({ arrayBuffer: packed(parts).buffer }, {
    styleMap: ["p[style-name='Title'] => h1:fresh"],
    includeEmbeddedStyleMap: false,
    convertImage: mammoth.images.imgElement(() => Promise.resolve({ src: "" })),
  });
  return [{ name: "", trees: treesOf(parseXml(`<body>${value}</body>`)), isCut: false }];
}

function treesOf(element: XmlElement | string): Tree[] {
  if (typeof element === "string") return [element];
  const { name, attributes: { href, alt, colspan, rowspan, type, checked } } = element;
  if (name === "img") return alt ? [`[${alt}]`] : [];
  if (type === "checkbox") return [checked ? "☑ " : "☐ "];
  const [tag, children] = [(RENAMED.get(name) ?? name) as Tag, element.children.flatMap(treesOf)];
  if (!TAGS.includes(tag) || (tag === "a" && !href)) return children;
  if (href?.startsWith("#")) return children[0] === "↑" ? [] : children; // to a footnote, or back
  return [{ tag, children, url: href, colSpan: Number(colspan) || undefined, rowSpan: Number(rowspan) || undefined }];
}

serve(readWord, MAX_BYTES);
