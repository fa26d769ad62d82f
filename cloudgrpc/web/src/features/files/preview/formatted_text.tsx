/**
 * Render Markdown and Office files as elements. File content is never interpreted as HTML, and images are never loaded
 * from other sites.
 */
import { type ComponentChild, h, type JSX } from "preact";
import { useEffect, useMemo } from "preact/hooks";
import { isOnline } from "../../../lib/api.ts";
import { loadBundle } from "../../../lib/bundles.ts";
import { normalizeName } from "../../../lib/free_names.ts";
import { Link } from "../../../ui/link.tsx";
import { listing } from "../browse/listing.ts";
import { contentUrl, entryUrl } from "../entries.ts";
import { parseLink } from "./links.ts";
import type { Tree } from "./tree.ts";
import { isSameVersion, offlineCopies } from "../offline_copies.tsx";

/** Parse Markdown. The parser is loaded on first use, to keep it out of the initial page load. */
export async function readMarkdown(text: string): Promise<Tree[]> {
  const parser = await loadBundle<typeof import("./markdown.ts")>("markdown.js");
  return parser.parseMarkdown(text);
}

export function FormattedText({ trees }: { trees: Tree[] }): JSX.Element {
  return <div class="formatted">{trees.map(renderTree)}</div>;
}

function BlobImage({ picture, alt }: { picture: Blob; alt: string }): JSX.Element {
  const src = useMemo(() => URL.createObjectURL(picture), [picture]);
  useEffect(() => () => URL.revokeObjectURL(src), [src]);
  return <img src={src} alt={alt} />;
}

function renderTree(tree: Tree): ComponentChild {
  if (typeof tree === "string") return tree;
  const { tag, url, start, value, type, align, colSpan, rowSpan, picture } = tree;
  if (picture) return <BlobImage picture={picture} alt={tree.children.join("")} />;
  const children = tree.children.map(renderTree);
  if (url === undefined) return h(tag as string, { start, value, type, colSpan, rowSpan, class: align }, children);
  const link = parseLink(url);
  if (link && "outside" in link) {
    return <a href={link.outside} target="_blank" rel="noreferrer">{children[0] ? children : url}</a>;
  }
  const entry = link && listing.value.entries.find(({ name }) => normalizeName(name) === normalizeName(link.sibling));
  if (!entry) return children;
  const copy = offlineCopies.value.files.get(entry.id);
  const usesCopy = copy?.offline?.hasOriginal && (isSameVersion(copy, entry) || !isOnline.value);
  return tag === "img"
    ? <img src={contentUrl(usesCopy ? copy : entry)} alt={tree.children.join("")} loading="lazy" />
    : <Link href={entryUrl(entry, listing.value.path)}>{children}</Link>;
}
