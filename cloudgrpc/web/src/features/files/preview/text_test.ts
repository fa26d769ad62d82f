import { deepStrictEqual } from "node:assert";
import { decode, decodeTextFile, encode } from "./text.ts";

const SAMPLE_TEXT = "Reçu : 4 500 F, payé à Douala. Œuvre n° 7 – fête";

function encodeUtf16(text: string, isLittle: boolean, mark = ""): Uint8Array {
  const view = new DataView(new ArrayBuffer(2 * (mark + text).length));
  [...mark + text].forEach((letter, at) => view.setUint16(2 * at, letter.charCodeAt(0), isLittle));
  return new Uint8Array(view.buffer);
}

Deno.test("decoding supports UTF-8 and UTF-16, with or without a byte order mark", () => {
  const all = [
    new TextEncoder().encode(SAMPLE_TEXT),
    new TextEncoder().encode("\ufeff" + SAMPLE_TEXT),
    encodeUtf16(SAMPLE_TEXT, true, "\ufeff"),
    encodeUtf16(SAMPLE_TEXT, false, "\ufeff"),
    encodeUtf16(SAMPLE_TEXT, true),
    encodeUtf16(SAMPLE_TEXT, false),
  ];
  deepStrictEqual(all.map((bytes) => decode(bytes)), all.map(() => SAMPLE_TEXT));
});

Deno.test("decoding preserves accents in Windows-1252 text", () => {
  deepStrictEqual(
    decode(Uint8Array.from([82, 101, 0xe7, 117, 32, 0x9c, 117, 118, 114, 101, 32, 0x80])),
    "Reçu œuvre €",
  );
});

Deno.test("decoding uses the encoding declared in the file", () => {
  const head = [...'<?xml version="1.0" encoding="windows-1251"?>'].map((letter) => letter.charCodeAt(0));
  deepStrictEqual(decode(Uint8Array.from([...head, 0xcf, 0xf0, 0xe8]))?.slice(-3), "При");
});

Deno.test("decoding ignores an unknown declared encoding", () => {
  const bytes = [...'encoding="klingon" '].map((letter) => letter.charCodeAt(0));
  deepStrictEqual(decode(Uint8Array.from([...bytes, 0xe9])), 'encoding="klingon" é');
});

Deno.test("encoding detection isn't affected by a character split at the size limit", () => {
  const bytes = new TextEncoder().encode("fêtes à");
  deepStrictEqual(decode(bytes.subarray(0, -1), true), "fêtes ");
});

Deno.test("line endings are normalised to LF", () => {
  deepStrictEqual(decode(new TextEncoder().encode("a\r\nb\rc\nd")), "a\nb\nc\nd");
});

Deno.test("binary files such as executables and images aren't decoded as text", () => {
  const elf = Uint8Array.from({ length: 4000 }, (_, at) => at % 256);
  const png = Uint8Array.from([0x89, 80, 78, 71, 13, 10, 26, 10, 0, 0, 0, 13]);
  deepStrictEqual([decode(elf) ?? "none", decode(png) ?? "none"], ["none", "none"]);
});

Deno.test("decoding an empty file returns an empty string", () => {
  deepStrictEqual(decode(new Uint8Array()), "");
});

Deno.test("saving edited text preserves its encoding, byte order mark and line endings", () => {
  const files: [before: number[], added: number[]][] = [
    [[0x61, 0x0a], [0xc3, 0xa9, 0x0a]],
    [[0xef, 0xbb, 0xbf, 0x61, 0x0d, 0x0a], [0xc3, 0xa9, 0x0d, 0x0a]],
    [[0x80, 0xe8, 0x0d], [0xe9, 0x0d]],
    [[0xff, 0xfe, 0x61, 0, 0x0d, 0, 0x0a, 0], [0xe9, 0, 0x0d, 0, 0x0a, 0]],
    [[0, 0x61, 0, 0x0a], [0, 0xe9, 0, 0x0a]],
  ];
  for (const [before, added] of files) {
    const { text, form, isWritable } = decodeTextFile(Uint8Array.from(before))!;
    deepStrictEqual([isWritable, form.isMixed, ...encode(`${text}é\n`, form)!], [true, false, ...before, ...added]);
  }
});

Deno.test("text editing detects content that can't be saved in its original format", () => {
  deepStrictEqual(encode("ŋ", decodeTextFile(Uint8Array.of(0xe9))!.form), undefined);
  deepStrictEqual(decodeTextFile(Uint8Array.of(0xef, 0xbb, 0xbf, 0xe9))!.isWritable, false);
  const japanese = Uint8Array.of(...new TextEncoder().encode("charset=shift_jis "), 0x93, 0xfa);
  deepStrictEqual(decodeTextFile(japanese)!.isWritable, false);
  const { newline, isMixed } = decodeTextFile(new TextEncoder().encode("a\r\nb\nc\r\n"))!.form;
  deepStrictEqual([newline, isMixed], ["\r\n", true]);
});
