/** Code shared by the Office readers: unzip a file within limits, and return no more than a phone can render. */
import { type UnzipFileInfo, unzipSync, zipSync } from "fflate";
import { installPolyfills } from "../../../lib/old_browsers.ts";
import type { Tree } from "../preview/tree.ts";
import type { NoPreviewReason, Page, ReaderLocale, ReadRequest, ReadResult } from "./pages.ts";

/** The files inside a document, by path. Macros and embedded files are never extracted. */
export type Parts = Record<string, Uint8Array>;
/** Return the image at a path, or a placeholder if browsers can't display it. */
export type ImageLookup = (path: string) => Tree;
type DocumentReader = (parts: Parts, locale: ReaderLocale, pictureAt: ImageLookup) => Page[] | Promise<Page[]>;

const MAX_ENTRIES = 20_000;
const MAX_IMAGE_BYTES = 50 << 20; // Total for all images.
const MAX_NODES = 50_000; // Elements and text nodes per page.
const MAX_CHARS = 1_500_000;
const COMPOUND_FILE_MAGIC = [0xd0, 0xcf, 0x11, 0xe0]; // Used by Office before 2007, and for encrypted files since.

class TooLarge extends Error {}

/**
 * Handle requests from the web app.
 *
 * `maxBytes` is the amount of XML that this reader can process within a low-end phone's memory.
 */
export function serve(read: DocumentReader, maxBytes: number): void {
  installPolyfills();
  self.onmessage = async ({ data }: MessageEvent<ReadRequest>) =>
    self.postMessage(await handleRequest(data, read, maxBytes));
}

async function handleRequest(
  { bytes, wording: locale }: ReadRequest,
  read: DocumentReader,
  maxBytes: number,
): Promise<ReadResult> {
  if (COMPOUND_FILE_MAGIC.every((byte, at) => bytes[at] === byte)) return { refusal: classifyCompoundFile(bytes) };
  try {
    return {
      pages: (await read(unpack(bytes, maxBytes), locale, createImageLookup(bytes, locale.pictureMark))).map(
        truncatePage,
      ),
    };
  } catch (error) {
    return { refusal: error instanceof TooLarge ? "large" : "damaged" };
  }
}

function classifyCompoundFile(bytes: Uint8Array): NoPreviewReason {
  return new TextDecoder("utf-16le").decode(bytes).includes("EncryptedPackage") ? "protected" : "old";
}

/**
 * Extract the XML files, and replace each image's content with its path.
 *
 * fflate extracts into a buffer of the declared size, so an archive can't use more memory by declaring a false size.
 */
function unpack(bytes: Uint8Array, maxBytes: number): Parts {
  let [entries, leftBytes] = [0, maxBytes];
  const media: Parts = {};
  const found = unzipSync(bytes, {
    filter({ name, size, originalSize }) {
      const isNeeded = /\.(xml|rels)$/i.test(name);
      if (isNeeded) leftBytes -= Math.max(size, originalSize);
      if (++entries > MAX_ENTRIES || leftBytes < 0) throw new TooLarge();
      if (/^word.media./.test(name)) media[name] = new TextEncoder().encode(normalisePath(name));
      return isNeeded;
    },
  });
  return normalisePaths({ ...media, ...found });
}

/** Return an image lookup function, which extracts all the images the first time it's called. */
function createImageLookup(bytes: Uint8Array, mark: string): ImageLookup {
  let [leftBytes, found] = [MAX_IMAGE_BYTES, undefined as Map<string, Blob> | undefined];
  const filter = ({ name, size, originalSize }: UnzipFileInfo) =>
    /\.(jpe?g|png|gif|bmp|webp)$/i.test(name) && (leftBytes -= Math.max(size, originalSize)) >= 0;
  return (path) => {
    found ??= new Map(
      Object.entries(normalisePaths(unzipSync(bytes, { filter }))).map((
        [at, data],
      ) => [at, new Blob([data as BlobPart])]),
    );
    const picture = found.get(path);
    return picture ? { tag: "img", children: [mark], picture } : mark;
  };
}

function normalisePaths(parts: Parts): Parts {
  return Object.fromEntries(Object.entries(parts).map(([name, content]) => [normalisePath(name), content]));
}

/** Normalise a path from an archive. Some Windows programs write backslashes as separators. */
function normalisePath(name: string): string {
  return name.replace(/\\/g, "/");
}

/** Zip the extracted parts for a library to read. It would extract the original file without any limits. */
export function zipParts(parts: Parts): Uint8Array<ArrayBuffer> {
  return zipSync(parts, { level: 0 }) as Uint8Array<ArrayBuffer>;
}

function truncatePage(page: Page): Page {
  let [nodes, letters, isCut] = [0, 0, page.isCut];
  const keep = (trees: Tree[]): Tree[] =>
    trees.flatMap((tree): Tree[] => {
      if (++nodes > MAX_NODES || letters >= MAX_CHARS) {
        isCut = true;
        return [];
      }
      if (typeof tree !== "string") return [{ ...tree, children: keep(tree.children) }];
      const text = tree.slice(0, MAX_CHARS - letters);
      letters += text.length;
      isCut ||= text !== tree;
      return [text];
    });
  return { name: page.name, trees: keep(page.trees), isCut };
}
