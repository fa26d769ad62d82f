import { deepStrictEqual } from "node:assert";
import { taggedDate } from "./tagged_date.ts";

const JPEG = new Uint8Array([0xff, 0xd8]);
const PIXELS = new Uint8Array(1 << 20);
const VALENTINE_MP4_S = (Date.UTC(2019, 1, 14, 18, 30) - Date.UTC(1904, 0, 1)) / 1000;
const VALENTINE = "2019-02-14T18:30:00.000Z";

function uint32(...values: number[]): ArrayBuffer {
  const fields = new DataView(new ArrayBuffer(4 * values.length));
  values.forEach((value, at) => fields.setUint32(4 * at, value));
  return fields.buffer;
}

function box(type: string, ...parts: BlobPart[]): Blob {
  const content = new Blob(parts);
  return new Blob([uint32(content.size + 8), type, content]);
}

function video(...movie: Blob[]): BlobPart[] {
  const largeBox = new Blob([uint32(1), "mdat", uint32(0, PIXELS.length + 16), PIXELS]);
  return [box("ftyp", "isom0000"), largeBox, box("moov", ...movie)];
}

const CASES: [string, BlobPart[], string | null][] = [
  ["a JPEG that was edited later", [JPEG, "2026:01:01 09:00:00\0", "2019:02:14 18:30:12\0", PIXELS], VALENTINE],
  ["a JPEG with only XMP", [JPEG, 'xmp:CreateDate="2019-02-14T18:30:12"'], VALENTINE],
  ["a JPEG whose clock was not set", [JPEG, "0000:00:00 00:00:00"], null],
  [
    "a HEIC with its tags behind its pixels",
    [box("ftyp", "heic0000"), box("mdat", PIXELS, "2019:02:14 18:30")],
    VALENTINE,
  ],
  ["a video with its header at its end", video(box("mvhd", uint32(0, VALENTINE_MP4_S, 0))), VALENTINE],
  ["a video with times of 64 bits", video(box("mvhd", uint32(1 << 24, 0, VALENTINE_MP4_S))), VALENTINE],
  ["a video from a messenger", video(box("mvhd", uint32(0, 0, 0))), null],
  ["an iPhone's exported video", video(box("mvhd", uint32(0, 4e9, 0)), box("meta", "2019-02-14T18:30:12")), VALENTINE],
  ["a video that is cut off", [box("ftyp", "isom0000"), uint32(999), "moov", uint32(99), "mvhd"], null],
  ["an empty file", [], null],
];

for (const [name, parts, expected] of CASES) {
  Deno.test(`the date in the tags of ${name} is ${expected}`, async () => {
    deepStrictEqual(new Date(await taggedDate(new Blob(parts))).toJSON(), expected);
  });
}
