/** The Word reader, bundled as word.js. */
import mammoth from "mammoth";
import { type Branch, type Tag, TAGS, type Tree } from "../preview/tree.ts";
import type { Page, ReaderLocale } from "./pages.ts";
import { type ImageLookup, type Parts, serve, zipParts } from "./reader.ts";
import { createRewriter, NUMBER_PREFIX } from "./word_body.ts";
import { findAll, parseXml, type XmlElement } from "./xml.ts";

const MAX_BYTES = 8 << 20; // A few hundred pages.
// Headings move down one level, because the file name is the page's main heading.
const TAG_MAP = new Map(Object.entries({ h1: "h2", h2: "h3", h3: "h4", h4: "h5", h5: "h6", strong: "b", em: "i" }));

const TEXT_PART_PATTERN = /^word\/(document\d*|footnotes|endnotes)\.xml$/;

async function readWord(parts: Parts, { equationMark }: ReaderLocale, pictureAt: ImageLookup): Promise<Page[]> {
  const parsePart = (path: string) => parseXml(parts[path] ? new TextDecoder().decode(parts[path]) : "<none/>");
  const rewrite = createRewriter(parsePart("word/styles.xml"), parsePart("word/numbering.xml"), equationMark);
  for (const path of Object.keys(parts).filter((path) => TEXT_PART_PATTERN.test(path))) {
    parts[path] = new TextEncoder().encode(rewrite(parsePart(path)));
  }
  const { value } = await mammoth.convertToHtml({ arrayBuffer: zipParts(parts).buffer }, {
    styleMap: ["p[style-name='Title'] => h1:fresh"],
    includeEmbeddedStyleMap: false,
    convertImage: mammoth.images.imgElement(async (image) => ({
      src: await image.readAsBase64String().then(atob, () => ""),
    })),
  });
  return [{ name: "", trees: toTrees(parseXml(`<body>${value}</body>`), pictureAt), isCut: false }];
}

function getListNumber(item: XmlElement): Pick<Branch, "value" | "type"> {
  const id = findAll(item, "a")[0]?.attributes.id ?? "";
  const [value, type] = id.slice(NUMBER_PREFIX.length).split("-");
  return id.startsWith(NUMBER_PREFIX) ? { value: Number(value), type } : {};
}

function toTrees(element: XmlElement | string, pictureAt: ImageLookup): Tree[] {
  if (typeof element === "string") return [element];
  const { name, attributes: { href, src, alt, colspan, rowspan, type, checked } } = element;
  if (name === "img") {
    const picture = pictureAt(src);
    return [!alt ? picture : typeof picture === "string" ? `[${alt}]` : { ...picture, children: [alt] }];
  }
  if (type === "checkbox") return [checked ? "☑ " : "☐ "];
  const [tag, children] = [
    (TAG_MAP.get(name) ?? name) as Tag,
    element.children.flatMap((one) => toTrees(one, pictureAt)),
  ];
  if (!TAGS.includes(tag) || (tag === "a" && !href)) return children;
  if (tag === "li") return [{ tag, children, ...getListNumber(element) }];
  if (href?.startsWith("#")) return children[0] === "↑" ? [] : children; // A link to or from a footnote.
  return [{ tag, children, url: href, colSpan: Number(colspan) || undefined, rowSpan: Number(rowspan) || undefined }];
}

serve(readWord, MAX_BYTES);
