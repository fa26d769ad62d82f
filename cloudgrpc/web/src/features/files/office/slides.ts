/** The PowerPoint reader, bundled as slides.js. */
import type { Branch, Tree } from "../preview/tree.ts";
import type { Page, ReaderLocale } from "./pages.ts";
import { type ImageLookup, type Parts, serve } from "./reader.ts";
import { findAll, findChild, parseXml, type XmlElement } from "./xml.ts";

const MAX_BYTES = 30 << 20;

/** An XML file in the archive, with a function to resolve its references to other files. */
interface Part {
  root: XmlElement;
  pathOf(id: string): string;
}

interface Presentation {
  parts: Parts;
  equationMark: string;
  pictureAt: ImageLookup;
}

function readSlides(parts: Parts, { equationMark }: ReaderLocale, pictureAt: ImageLookup): Page[] {
  const show = readPart(parts, "ppt/presentation.xml")!;
  // Only this list defines the slide order. The file names may be in a different order.
  const slides = findAll(show.root, "sldId").flatMap(({ attributes }) =>
    readPart(parts, show.pathOf(attributes["r:id"])) ?? []
  );
  const isShown = ({ root }: Part) => !["0", "false"].includes(findChild(root, "sld")?.attributes.show ?? "");
  const trees = slides.filter(isShown).map((slide): Branch => {
    const found = toTrees(slide.root, slide, { parts, equationMark, pictureAt });
    return { tag: "section", children: [...found.filter(isTitle), ...found.filter((tree) => !isTitle(tree))] };
  });
  return [{ name: "", trees, isCut: false }];
}

function readPart(parts: Parts, path: string): Part | undefined {
  const read = (name: string) => parts[name] && parseXml(new TextDecoder().decode(parts[name]));
  const [root, relations] = [read(path), read(path.replace(/[^/]*$/, "_rels/$&.rels"))];
  const targets = new Map(relations && findAll(relations, "Relationship").map(({ attributes: a }) => [a.Id, a.Target]));
  const pathOf = (id: string) => new URL(targets.get(id) ?? "/", `file:///${path}`).pathname.slice(1);
  return root && { root, pathOf };
}

function isTitle(tree: Tree): boolean {
  return typeof tree !== "string" && tree.tag === "h2";
}

/** Return whether a shape is hidden. Its first child stores its name and the hidden flag. */
function isHidden({ children }: XmlElement): boolean {
  const first = children.find((child) => typeof child !== "string");
  return ["1", "true"].includes(findChild(first, "cNvPr")?.attributes.hidden ?? "");
}

function toTrees(element: XmlElement | string, part: Part, show: Presentation): Tree[] {
  if (typeof element === "string") return [];
  const { name, attributes } = element;
  if (name === "t") return element.children.filter((child) => typeof child === "string");
  if (name === "oMath") return [show.equationMark];
  if (name === "Fallback" || attributes.hMerge || attributes.vMerge || isHidden(element)) return [];
  if (name === "blip") return [show.pictureAt(part.pathOf(attributes["r:embed"]))];
  const children = element.children.flatMap((child) => toTrees(child, part, show));
  switch (name) {
    case "sp":
      return shapeToTrees(findAll(element, "ph")[0]?.attributes.type ?? "", children);
    case "p":
      return children.length ? [{ tag: "p", children }] : [];
    case "br":
      return [{ tag: "br", children }];
    case "tbl":
      return [{ tag: "table", children: [{ tag: "tbody", children }] }];
    case "tr":
      return [{ tag: "tr", children }];
    case "tc":
      return [{
        tag: "td",
        children,
        colSpan: Number(attributes.gridSpan ?? 1),
        rowSpan: Number(attributes.rowSpan ?? 1),
      }];
    case "relIds": { // SmartArt stores its text in a separate file.
      const diagram = readPart(show.parts, part.pathOf(attributes["r:dm"]));
      return diagram ? toTrees(diagram.root, diagram, show) : [];
    }
    default:
      return children;
  }
}

/** Return a shape's content. `placeholder` is the shape's role in the slide layout. */
function shapeToTrees(placeholder: string, paragraphs: Tree[]): Tree[] {
  if (["sldNum", "dt", "ftr"].includes(placeholder)) return [];
  if (placeholder !== "title" && placeholder !== "ctrTitle") return paragraphs;
  return paragraphs.map((one) => typeof one === "string" || one.tag !== "p" ? one : { ...one, tag: "h2" });
}

serve(readSlides, MAX_BYTES);
