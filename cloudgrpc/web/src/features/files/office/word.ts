/** The Word reader, bundled as word.js. */
import mammoth from "mammoth";
import { type Branch, type Tag, TAGS, type Tree } from "../preview/tree.ts";
import type { Page, Wording } from "./pages.ts";
import { packed, type Parts, type PictureAt, serve } from "./reader.ts";
import { NUMBER, rewriter } from "./word_body.ts";
import { findAll, parseXml, type XmlElement } from "./xml.ts";

const MAX_BYTES = 8 << 20; // A few hundred pages.
// Headings move down one level, because the file name is the page's main heading.
const RENAMED = new Map(Object.entries({ h1: "h2", h2: "h3", h3: "h4", h4: "h5", h5: "h6", strong: "b", em: "i" }));

const TEXTS = /^word\/(document\d*|footnotes|endnotes)\.xml$/;

async function readWord(parts: Parts, { equationMark }: Wording, pictureAt: PictureAt): Promise<Page[]> {
  const parsed = (path: string) => parseXml(parts[path] ? new TextDecoder().decode(parts[path]) : "<none/>");
  const rewritten = rewriter(parsed("word/styles.xml"), parsed("word/numbering.xml"), equationMark);
  for (const path of Object.keys(parts).filter((path) => TEXTS.test(path))) {
    parts[path] = new TextEncoder().encode(rewritten(parsed(path)));
  }
  const { value } = await mammoth.convertToHtml({ arrayBuffer: packed(parts).buffer }, {
    styleMap: ["p[style-name='Title'] => h1:fresh"],
    includeEmbeddedStyleMap: false,
    convertImage: mammoth.images.imgElement(async (image) => ({
      src: await image.readAsBase64String().then(atob, () => ""),
    })),
  });
  return [{ name: "", trees: treesOf(parseXml(`<body>${value}</body>`), pictureAt), isCut: false }];
}

function numberOf(item: XmlElement): Pick<Branch, "value" | "type"> {
  const id = findAll(item, "a")[0]?.attributes.id ?? "";
  const [value, type] = id.slice(NUMBER.length).split("-");
  return id.startsWith(NUMBER) ? { value: Number(value), type } : {};
}

function treesOf(element: XmlElement | string, pictureAt: PictureAt): Tree[] {
  if (typeof element === "string") return [element];
  const { name, attributes: { href, src, alt, colspan, rowspan, type, checked } } = element;
  if (name === "img") {
    const picture = pictureAt(src);
    return [!alt ? picture : typeof picture === "string" ? `[${alt}]` : { ...picture, children: [alt] }];
  }
  if (type === "checkbox") return [checked ? "☑ " : "☐ "];
  const [tag, children] = [
    (RENAMED.get(name) ?? name) as Tag,
    element.children.flatMap((one) => treesOf(one, pictureAt)),
  ];
  if (!TAGS.includes(tag) || (tag === "a" && !href)) return children;
  if (tag === "li") return [{ tag, children, ...numberOf(element) }];
  if (href?.startsWith("#")) return children[0] === "↑" ? [] : children; // A link to or from a footnote.
  return [{ tag, children, url: href, colSpan: Number(colspan) || undefined, rowSpan: Number(rowspan) || undefined }];
}

serve(readWord, MAX_BYTES);
