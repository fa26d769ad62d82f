/** Parse XML in a worker, where DOMParser isn't available. DTD entities aren't expanded. */
import { Parser } from "saxen";

export interface XmlElement {
  tag: string;
  /** The tag without its namespace prefix. */
  name: string;
  attributes: Record<string, string>;
  children: (XmlElement | string)[];
}

type Decode = (text: string) => string;

/** Return an unnamed root element containing the document. Throws an error if the XML isn't well-formed. */
export function parseXml(xml: string): XmlElement {
  const open: XmlElement[] = [{ tag: "", name: "", attributes: {}, children: [] }];
  const add = (child: XmlElement | string) => open[open.length - 1].children.push(child);
  const parser = new Parser();
  parser.on("openTag", (tag: string, read: () => Record<string, string>, decode: Decode) => {
    const attributes = Object.fromEntries(Object.entries(read()).map(([key, value]) => [key, decode(value)]));
    const element = { tag, name: tag.slice(tag.indexOf(":") + 1), attributes, children: [] };
    add(element);
    open.push(element);
  });
  parser.on("closeTag", () => open.pop());
  parser.on("text", (text: string, decode: Decode) => add(decode(text)));
  parser.parse(xml);
  return open[0];
}

/** Return the descendant of `parent` at the given path of element names. */
export function findChild(parent: XmlElement | undefined, ...path: string[]): XmlElement | undefined {
  const step = (above: XmlElement | undefined, name: string) =>
    above?.children.find((child): child is XmlElement => typeof child !== "string" && child.name === name);
  return path.reduce(step, parent);
}

/** Return the descendants of `parent` with this name, without searching inside matches. */
export function findAll(parent: XmlElement, name: string): XmlElement[] {
  return parent.children.flatMap((child) =>
    typeof child === "string" ? [] : child.name === name ? [child] : findAll(child, name)
  );
}
