/** Read XML in a worker, which has no DOMParser. Entities of a DTD are not expanded. */
import { Parser } from "saxen";

export interface XmlElement {
  /** Without its prefix. */
  name: string;
  attributes: Record<string, string>;
  children: (XmlElement | string)[];
}

type Decode = (text: string) => string;

/** Return an element without a name that holds the document. Raises an error if it is not well-formed. */
export function parseXml(xml: string): XmlElement {
  const open: XmlElement[] = [{ name: "", attributes: {}, children: [] }];
  const add = (child: XmlElement | string) => open[open.length - 1].children.push(child);
  const parser = new Parser();
  parser.on("openTag", (name: string, read: () => Record<string, string>, decode: Decode) => {
    const attributes = Object.fromEntries(Object.entries(read()).map(([key, value]) => [key, decode(value)]));
    const element = { name: name.slice(name.indexOf(":") + 1), attributes, children: [] };
    add(element);
    open.push(element);
  });
  parser.on("closeTag", () => open.pop());
  parser.on("text", (text: string, decode: Decode) => add(decode(text)));
  parser.parse(xml);
  return open[0];
}

/** Return the outermost elements of this name below `parent`. */
export function findAll(parent: XmlElement, name: string): XmlElement[] {
  return parent.children.flatMap((child) =>
    typeof child === "string" ? [] : child.name === name ? [child] : findAll(child, name)
  );
}
