/** Preprocess a Word file's XML for mammoth, which doesn't support hidden text or list numbering. */
import { findAll, findChild, parseXml, type XmlElement } from "./xml.ts";

export const NUMBER_PREFIX = "number-"; // List numbers are passed through mammoth as bookmark names with this prefix.
const MAX_STYLE_DEPTH = 20; // Damaged styles may inherit from each other in a cycle.
const TYPES = new Map(Object.entries({ lowerLetter: "a", upperLetter: "A", lowerRoman: "i", upperRoman: "I" }));

type MaybeElement = XmlElement | undefined;

/** Return a function that rewrites a part, removing hidden text and adding a bookmark with each list item's number. */
export function createRewriter(
  styles: XmlElement,
  numbering: XmlElement,
  equationMark: string,
): (part: XmlElement) => string {
  const [styleOf, count] = [indexById(styles, "style", "styleId"), createListCounter(numbering)];

  /** Return a property that's set directly, or otherwise inherited from a style or its base styles. */
  function findInherited(own: MaybeElement, styleId: string | undefined, ...path: string[]): MaybeElement {
    for (let bases = 0; !findChild(own, ...path) && styleId && bases < MAX_STYLE_DEPTH; bases++) {
      own = styleOf.get(styleId);
      styleId = getValue(own, "basedOn");
    }
    return findChild(own, ...path);
  }

  function isHidden(run: MaybeElement, paragraphStyle: string | undefined): boolean {
    const vanish = findInherited(run, getValue(run, "rPr", "rStyle"), "rPr", "vanish") ??
      findInherited(undefined, paragraphStyle, "rPr", "vanish");
    return !!vanish && !["0", "false", "off"].includes(getValue(vanish) ?? "");
  }

  function takeListNumber(paragraph: XmlElement, style: string | undefined): string {
    const [list, level = "0"] = ["numId", "ilvl"].map((name) =>
      getValue(findInherited(paragraph, style, "pPr", "numPr", name))
    );
    const [number, properties] = [list && count(list, Number(level)), findChild(paragraph, "pPr")];
    if (!number || !properties) return "";
    const stated = `<w:numPr><w:ilvl w:val="${Number(level)}"/><w:numId w:val="${escapeXml(list!)}"/></w:numPr>`;
    properties.children.unshift(...parseXml(stated).children);
    return `<w:bookmarkStart w:name="${NUMBER_PREFIX}${number}"/>`;
  }

  function serialise(element: XmlElement | string, style?: string): string {
    if (typeof element === "string") return escapeXml(element);
    const { tag, name, attributes, children } = element;
    if (name === "p") style = getValue(element, "pPr", "pStyle");
    if (name === "r" && isHidden(element, style)) return "";
    // Mammoth silently drops equations and simple fields, such as dates.
    if (/^oMath(Para)?$/.test(name)) {
      const isShown = findAll(element, "r").some((run) => !isHidden(run, style));
      return isShown ? `<w:r><w:t>${escapeXml(equationMark)}</w:t></w:r>` : "";
    }
    const mark = name === "p" && !isHidden(findChild(element, "pPr"), style) ? takeListNumber(element, style) : "";
    const content = mark + children.map((child) => serialise(child, style)).join("");
    if (!tag || name === "fldSimple") return content;
    const stated = Object.entries(attributes).map(([key, value]) => ` ${key}="${escapeXml(value)}"`);
    return `<${tag}${stated.join("")}>${content}</${tag}>`;
  }
  return serialise;
}

/**
 * Return a function that gives each list item its number and style. For example, "2-a" is the second item in lower-case
 * letters, displayed as "b".
 *
 * Lists with the same definition share a counter, unless the numbering is restarted.
 */
function createListCounter(numbering: XmlElement): (list: string, level: number) => string | undefined {
  const [lists, definitions] = [
    indexById(numbering, "num", "numId"),
    indexById(numbering, "abstractNum", "abstractNumId"),
  ];
  const [counts, begun] = [new Map<string, number[]>(), new Set<string>()];
  return (list, level) => {
    const id = getValue(lists.get(list), "abstractNumId");
    if (id === undefined) return undefined;
    const findLevel = (parent: MaybeElement, name: string) =>
      parent && indexById(parent, name, "ilvl").get(String(level));
    const restart = begun.has(`${list} ${level}`)
      ? ""
      : getValue(findLevel(lists.get(list), "lvlOverride"), "startOverride");
    const numbers = (counts.get(id) ?? []).slice(0, level + 1);
    const start = restart || (level in numbers ? "" : getValue(findLevel(definitions.get(id), "lvl"), "start") ?? "1");
    numbers[level] = start ? Number(start) : numbers[level] + 1;
    counts.set(id, numbers);
    begun.add(`${list} ${level}`);
    const format = getValue(findLevel(definitions.get(id), "lvl"), "numFmt") ?? "";
    return `${numbers[level]}-${TYPES.get(format) ?? 1}`;
  };
}

function indexById(parent: XmlElement, name: string, id: string): Map<string, XmlElement> {
  return new Map(findAll(parent, name).map((one) => [one.attributes[`w:${id}`], one]));
}

function getValue(parent: MaybeElement, ...path: string[]): string | undefined {
  return findChild(parent, ...path)?.attributes["w:val"];
}

function escapeXml(text: string): string {
  return text.replace(/[<>&"]/g, (letter) => `&#${letter.charCodeAt(0)};`);
}
