/** The Markdown parser, bundled as markdown.js. The web app loads it when the first Markdown file is opened. */
import { Lexer, type MarkedToken, type Token, type Tokens } from "marked";
import type { Branch, Tag, Tree } from "./tree.ts";

export function parseMarkdown(text: string): Tree[] {
  return convertTokens(new Lexer().lex(text));
}

function convertTokens(tokens: Token[]): Tree[] {
  return tokens.flatMap((token) => convertToken(token as MarkedToken));
}

function convertToken(token: MarkedToken): Tree | Tree[] {
  switch (token.type) {
    case "heading":
      // Headings move down one level, because the file name is the page's main heading.
      return createBranch(`h${Math.min(token.depth + 1, 6)}` as Tag, token.tokens);
    case "paragraph":
      return createBranch("p", token.tokens);
    case "blockquote":
      return createBranch("blockquote", token.tokens);
    case "strong":
      return createBranch("b", token.tokens);
    case "em":
      return createBranch("i", token.tokens);
    case "del":
      return createBranch("s", token.tokens);
    case "link":
      return { ...createBranch("a", token.tokens), url: token.autolink ? token.href : decodeEntities(token.href) };
    case "image":
      return { tag: "img", children: [decodeEntities(token.text)], url: decodeEntities(token.href) };
    case "code":
      return { tag: "pre", children: [token.text] };
    case "codespan":
      return { tag: "code", children: [token.text] };
    case "hr":
    case "br":
      return { tag: token.type, children: [] };
    case "list":
      return convertList(token);
    case "checkbox":
      return token.checked ? "☑ " : "☐ ";
    case "table":
      return convertTable(token);
    case "html":
      return stripHtml(token);
    case "text":
      return token.tokens ? convertTokens(token.tokens) : decodeEntities(token.text);
    case "escape":
      return token.text;
    default:
      return [];
  }
}

function createBranch(tag: Tag, tokens: Token[]): Branch {
  return { tag, children: convertTokens(tokens) };
}

function convertList({ ordered, start, items }: Tokens.List): Branch {
  const children = items.map((item) => createBranch("li", item.tokens));
  return ordered ? { tag: "ol", children, start: Number(start) } : { tag: "ul", children };
}

function convertTable({ header, rows }: Tokens.Table): Branch {
  const convertRow = (cells: Tokens.TableCell[]): Branch => ({ tag: "tr", children: cells.map(convertCell) });
  return {
    tag: "table",
    children: [{ tag: "thead", children: [convertRow(header)] }, { tag: "tbody", children: rows.map(convertRow) }],
  };
}

function convertCell({ header, align, tokens }: Tokens.TableCell): Branch {
  const cell = createBranch(header ? "th" : "td", tokens);
  return align === "center" || align === "right" ? { ...cell, align } : cell;
}

/** Strip the tags from HTML in Markdown, and treat what's between them as plain text. */
function stripHtml({ text, block }: Tokens.HTML | Tokens.Tag): Tree[] {
  if (/^<br\b/i.test(text)) return [{ tag: "br", children: [] }];
  const plain = decodeEntities(text.replace(/<!--.*?(-->|$)|<\/?[a-z][^>]*>/gis, "")).trim();
  if (!plain) return [];
  return [block ? { tag: "p", children: [plain] } : plain];
}

const NAMED_ENTITIES: Record<string, string> = {
  ...{ amp: "&", lt: "<", gt: ">", quot: '"', apos: "'", nbsp: "\u00a0", copy: "©", reg: "®", trade: "™", hellip: "…" },
  ...{ mdash: "—", ndash: "–", lsquo: "‘", rsquo: "’", ldquo: "“", rdquo: "”", laquo: "«", raquo: "»", bull: "•" },
  ...{ middot: "·", times: "×", deg: "°", euro: "€", rarr: "→", larr: "←", oelig: "œ", OElig: "Œ" },
};
const ACCENTS: Record<string, string> = {
  ...{ acute: "\u0301", grave: "\u0300", circ: "\u0302", uml: "\u0308", tilde: "\u0303", cedil: "\u0327" },
};

/** Decode character references, such as &eacute; and &#8364;. */
function decodeEntities(text: string): string {
  return text.replace(
    /&(?:#(\d{1,7})|#x([\da-f]{1,6})|([a-z])([a-z]+)|(\w+));/gi,
    (all, decimal, hex, letter, accent) => {
      const code = decimal ? Number(decimal) : hex ? parseInt(hex, 16) : 0;
      if (code) return code <= 0x10ffff ? String.fromCodePoint(code) : "\ufffd";
      return NAMED_ENTITIES[letter + accent] ?? (ACCENTS[accent] ? (letter + ACCENTS[accent]).normalize("NFC") : all);
    },
  );
}
