/** Read a Word file. This module is the bundle word.js. */
import mammoth from "mammoth";
import { type Tag, TAGS, type Tree } from "../preview/tree.ts";
import type { Page } from "./pages.ts";
import { equationMark, packed, type Parts, serve } from "./reader.ts";
import { findAll, parseXml, type XmlElement } from "./xml.ts";

const MAX_BYTES = 8 << 20; // some hundred pages
// The page's own heading is the name of the file.
const RENAMED = new Map(Object.entries({ h1: "h2", h2: "h3", h3: "h4", h4: "h5", h5: "h6", strong: "b", em: "i" }));

const MAIN = /^word\/document\d*\.xml$/;
const NUMBER = "number-"; // begins a bookmark, which the library passes on

async function readWord(parts: Parts, language: string): Promise<Page[]> {
  for (const path of Object.keys(parts).filter((path) => MAIN.test(path))) {
    parts[path] = new TextEncoder().encode(withNumbers(withAllText(new TextDecoder().decode(parts[path]), language)));
  }
  const { value } = await mammoth.convertToHtml({ arrayBuffer: packed(parts).buffer }, {
    styleMap: ["p[style-name='Title'] => h1:fresh"],
    includeEmbeddedStyleMap: false,
    convertImage: mammoth.images.imgElement(() => Promise.resolve({ src: "" })),
  });
  return [{ name: "", trees: treesOf(parseXml(`<body>${value}</body>`)), isCut: false }];
}

/** The library drops simple fields, such as dates, and equations without a trace. */
function withAllText(xml: string, language: string): string {
  const mark = `<w:r><w:t>${equationMark(language)}</w:t></w:r>`;
  return xml.replace(/<\/?w:fldSimple\b[^>]*>/g, "").replace(/<(m:oMath(?:Para)?)(?: [^>]*)?>.*?<\/\1>/gs, mark);
}

/** Note the number of each item. The library begins a new list after every other paragraph. */
function withNumbers(xml: string): string {
  const counts = new Map<string, number[]>();
  const item = /<w:ilvl w:val="(\d)" ?\/>\s*<w:numId w:val="(\d+)" ?\/>.*?<\/w:pPr>/gs;
  return xml.replace(item, (found, level, list) => {
    const numbers = (counts.get(list) ?? []).slice(0, Number(level) + 1);
    numbers[level] = (numbers[level] ?? 0) + 1;
    counts.set(list, numbers);
    return `${found}<w:bookmarkStart w:name="${NUMBER}${numbers[level]}"/>`;
  });
}

function firstNumber(list: XmlElement): number {
  const id = findAll(list, "a")[0]?.attributes.id ?? "";
  return id.startsWith(NUMBER) && Number(id.slice(NUMBER.length)) || 1;
}

function treesOf(element: XmlElement | string): Tree[] {
  if (typeof element === "string") return [element];
  const { name, attributes: { href, alt, colspan, rowspan, type, checked } } = element;
  if (name === "img") return alt ? [`[${alt}]`] : [];
  if (type === "checkbox") return [checked ? "☑ " : "☐ "];
  const [tag, children] = [(RENAMED.get(name) ?? name) as Tag, element.children.flatMap(treesOf)];
  if (!TAGS.includes(tag) || (tag === "a" && !href)) return children;
  if (tag === "ol") return [{ tag, children, start: firstNumber(element) }];
  if (href?.startsWith("#")) return children[0] === "↑" ? [] : children; // to a footnote, or back
  return [{ tag, children, url: href, colSpan: Number(colspan) || undefined, rowSpan: Number(rowspan) || undefined }];
}

serve(readWord, MAX_BYTES);
