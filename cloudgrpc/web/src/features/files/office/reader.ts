/** Code shared by the Office readers: unzip a file within limits, and return no more than a phone can render. */
import { type UnzipFileInfo, unzipSync, zipSync } from "fflate";
import { supplyFunctions } from "../../../lib/old_browsers.ts";
import type { Tree } from "../preview/tree.ts";
import type { Page, Question, Reading, Refusal, Wording } from "./pages.ts";

/** The files inside a document, by path. Macros and embedded files are never extracted. */
export type Parts = Record<string, Uint8Array>;
/** Return the image at a path, or a placeholder if browsers can't display it. */
export type PictureAt = (path: string) => Tree;
type Read = (parts: Parts, wording: Wording, pictureAt: PictureAt) => Page[] | Promise<Page[]>;

const MAX_ENTRIES = 20_000;
const MAX_PICTURE_BYTES = 50 << 20; // Total for all images.
const MAX_NODES = 50_000; // Elements and text nodes per page.
const MAX_LETTERS = 1_500_000;
const COMPOUND_FILE = [0xd0, 0xcf, 0x11, 0xe0]; // Used by Office before 2007, and for encrypted files since.

class TooLarge extends Error {}

/**
 * Handle requests from the web app.
 *
 * `maxBytes` is the amount of XML that this reader can process within a low-end phone's memory.
 */
export function serve(read: Read, maxBytes: number): void {
  supplyFunctions();
  self.onmessage = async ({ data }: MessageEvent<Question>) => self.postMessage(await readingOf(data, read, maxBytes));
}

async function readingOf({ bytes, wording }: Question, read: Read, maxBytes: number): Promise<Reading> {
  if (COMPOUND_FILE.every((byte, at) => bytes[at] === byte)) return { refusal: refusalOfCompound(bytes) };
  try {
    return {
      pages: (await read(unpack(bytes, maxBytes), wording, pictures(bytes, wording.pictureMark))).map(shortened),
    };
  } catch (error) {
    return { refusal: error instanceof TooLarge ? "large" : "damaged" };
  }
}

function refusalOfCompound(bytes: Uint8Array): Refusal {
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
      if (/^word.media./.test(name)) media[name] = new TextEncoder().encode(pathOf(name));
      return isNeeded;
    },
  });
  return withPaths({ ...media, ...found });
}

/** Return an image lookup function, which extracts all the images the first time it's called. */
function pictures(bytes: Uint8Array, mark: string): PictureAt {
  let [leftBytes, found] = [MAX_PICTURE_BYTES, undefined as Map<string, Blob> | undefined];
  const filter = ({ name, size, originalSize }: UnzipFileInfo) =>
    /\.(jpe?g|png|gif|bmp|webp)$/i.test(name) && (leftBytes -= Math.max(size, originalSize)) >= 0;
  return (path) => {
    found ??= new Map(
      Object.entries(withPaths(unzipSync(bytes, { filter }))).map(([at, data]) => [at, new Blob([data as BlobPart])]),
    );
    const picture = found.get(path);
    return picture ? { tag: "img", children: [mark], picture } : mark;
  };
}

function withPaths(parts: Parts): Parts {
  return Object.fromEntries(Object.entries(parts).map(([name, content]) => [pathOf(name), content]));
}

/** Normalise a path from an archive. Some Windows programs write backslashes as separators. */
function pathOf(name: string): string {
  return name.replace(/\\/g, "/");
}

/** Zip the extracted parts for a library to read. It would extract the original file without any limits. */
export function packed(parts: Parts): Uint8Array<ArrayBuffer> {
  return zipSync(parts, { level: 0 }) as Uint8Array<ArrayBuffer>;
}

function shortened(page: Page): Page {
  let [nodes, letters, isCut] = [0, 0, page.isCut];
  const keep = (trees: Tree[]): Tree[] =>
    trees.flatMap((tree): Tree[] => {
      if (++nodes > MAX_NODES || letters >= MAX_LETTERS) {
        isCut = true;
        return [];
      }
      if (typeof tree !== "string") return [{ ...tree, children: keep(tree.children) }];
      const text = tree.slice(0, MAX_LETTERS - letters);
      letters += text.length;
      isCut ||= text !== tree;
      return [text];
    });
  return { name: page.name, trees: keep(page.trees), isCut };
}
