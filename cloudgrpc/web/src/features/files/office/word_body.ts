/** Preprocess a Word file's XML for mammoth, which doesn't support hidden text or list numbering. */
import { childOf, findAll, parseXml, type XmlElement } from "./xml.ts";

export const NUMBER = "number-"; // Prefix of a bookmark name, which mammoth preserves.
const MAX_BASES = 20; // Damaged styles may inherit from each other in a cycle.
const TYPES = new Map(Object.entries({ lowerLetter: "a", upperLetter: "A", lowerRoman: "i", upperRoman: "I" }));

type Maybe = XmlElement | undefined;

/** Return a function that rewrites a part, removing hidden text and adding a bookmark with each list item's number. */
export function rewriter(
  styles: XmlElement,
  numbering: XmlElement,
  equationMark: string,
): (part: XmlElement) => string {
  const [styleOf, count] = [byId(styles, "style", "styleId"), counter(numbering)];

  /** Return a property that's set directly, or otherwise inherited from a style or its base styles. */
  function inherited(own: Maybe, styleId: string | undefined, ...path: string[]): Maybe {
    for (let bases = 0; !childOf(own, ...path) && styleId && bases < MAX_BASES; bases++) {
      own = styleOf.get(styleId);
      styleId = valueOf(own, "basedOn");
    }
    return childOf(own, ...path);
  }

  function isHidden(run: Maybe, paragraphStyle: string | undefined): boolean {
    const vanish = inherited(run, valueOf(run, "rPr", "rStyle"), "rPr", "vanish") ??
      inherited(undefined, paragraphStyle, "rPr", "vanish");
    return !!vanish && !["0", "false", "off"].includes(valueOf(vanish) ?? "");
  }

  function numberOf(paragraph: XmlElement, style: string | undefined): string {
    const [list, level = "0"] = ["numId", "ilvl"].map((name) =>
      valueOf(inherited(paragraph, style, "pPr", "numPr", name))
    );
    const [number, properties] = [list && count(list, Number(level)), childOf(paragraph, "pPr")];
    if (!number || !properties) return "";
    const stated = `<w:numPr><w:ilvl w:val="${Number(level)}"/><w:numId w:val="${escaped(list!)}"/></w:numPr>`;
    properties.children.unshift(...parseXml(stated).children);
    return `<w:bookmarkStart w:name="${NUMBER}${number}"/>`;
  }

  function written(element: XmlElement | string, style?: string): string {
    if (typeof element === "string") return escaped(element);
    const { tag, name, attributes, children } = element;
    if (name === "p") style = valueOf(element, "pPr", "pStyle");
    if (name === "r" && isHidden(element, style)) return "";
    // Mammoth silently drops equations and simple fields, such as dates.
    if (/^oMath(Para)?$/.test(name)) {
      const isShown = findAll(element, "r").some((run) => !isHidden(run, style));
      return isShown ? `<w:r><w:t>${escaped(equationMark)}</w:t></w:r>` : "";
    }
    const mark = name === "p" && !isHidden(childOf(element, "pPr"), style) ? numberOf(element, style) : "";
    const content = mark + children.map((child) => written(child, style)).join("");
    if (!tag || name === "fldSimple") return content;
    const stated = Object.entries(attributes).map(([key, value]) => ` ${key}="${escaped(value)}"`);
    return `<${tag}${stated.join("")}>${content}</${tag}>`;
  }
  return written;
}

/**
 * Return a function that numbers list items. For example, the result "2-a" is displayed as "b".
 *
 * Lists with the same definition share a counter, unless the numbering is restarted.
 */
function counter(numbering: XmlElement): (list: string, level: number) => string | undefined {
  const [lists, definitions] = [byId(numbering, "num", "numId"), byId(numbering, "abstractNum", "abstractNumId")];
  const [counts, begun] = [new Map<string, number[]>(), new Set<string>()];
  return (list, level) => {
    const id = valueOf(lists.get(list), "abstractNumId");
    if (id === undefined) return undefined;
    const of = (parent: Maybe, name: string) => parent && byId(parent, name, "ilvl").get(String(level));
    const restart = begun.has(`${list} ${level}`) ? "" : valueOf(of(lists.get(list), "lvlOverride"), "startOverride");
    const numbers = (counts.get(id) ?? []).slice(0, level + 1);
    const start = restart || (level in numbers ? "" : valueOf(of(definitions.get(id), "lvl"), "start") ?? "1");
    numbers[level] = start ? Number(start) : numbers[level] + 1;
    counts.set(id, numbers);
    begun.add(`${list} ${level}`);
    const format = valueOf(of(definitions.get(id), "lvl"), "numFmt") ?? "";
    return `${numbers[level]}-${TYPES.get(format) ?? 1}`;
  };
}

function byId(parent: XmlElement, name: string, id: string): Map<string, XmlElement> {
  return new Map(findAll(parent, name).map((one) => [one.attributes[`w:${id}`], one]));
}

function valueOf(parent: Maybe, ...path: string[]): string | undefined {
  return childOf(parent, ...path)?.attributes["w:val"];
}

function escaped(text: string): string {
  return text.replace(/[<>&"]/g, (letter) => `&#${letter.charCodeAt(0)};`);
}
