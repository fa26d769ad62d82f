import { assertEquals } from "../../../lib/testing.ts";
import { decode, encode, textFileOf } from "./text.ts";

const WORDS = "Reçu : 4 500 F, payé à Douala. Œuvre n° 7 – fête";

function inUtf16(text: string, isLittle: boolean, mark = ""): Uint8Array {
  const view = new DataView(new ArrayBuffer(2 * (mark + text).length));
  [...mark + text].forEach((letter, at) => view.setUint16(2 * at, letter.charCodeAt(0), isLittle));
  return new Uint8Array(view.buffer);
}

Deno.test("text is read in UTF-8 and UTF-16, with and without a byte order mark", () => {
  const all = [
    new TextEncoder().encode(WORDS),
    new TextEncoder().encode("\ufeff" + WORDS),
    inUtf16(WORDS, true, "\ufeff"),
    inUtf16(WORDS, false, "\ufeff"),
    inUtf16(WORDS, true),
    inUtf16(WORDS, false),
  ];
  assertEquals(all.map((bytes) => decode(bytes)), all.map(() => WORDS));
});

Deno.test("text of old Windows programs keeps its accents", () => {
  assertEquals(decode(Uint8Array.from([82, 101, 0xe7, 117, 32, 0x9c, 117, 118, 114, 101, 32, 0x80])), "Reçu œuvre €");
});

Deno.test("text is read in the encoding that it names", () => {
  const head = [...'<?xml version="1.0" encoding="windows-1251"?>'].map((letter) => letter.charCodeAt(0));
  assertEquals(decode(Uint8Array.from([...head, 0xcf, 0xf0, 0xe8]))?.slice(-3), "При");
});

Deno.test("an unknown name of an encoding does no harm", () => {
  const bytes = [...'encoding="klingon" '].map((letter) => letter.charCodeAt(0));
  assertEquals(decode(Uint8Array.from([...bytes, 0xe9])), 'encoding="klingon" é');
});

Deno.test("a letter that the limit cuts in two does not change the encoding", () => {
  const bytes = new TextEncoder().encode("fêtes à");
  assertEquals(decode(bytes.subarray(0, -1), true), "fêtes ");
});

Deno.test("lines end the same way, whatever system wrote them", () => {
  assertEquals(decode(new TextEncoder().encode("a\r\nb\rc\nd")), "a\nb\nc\nd");
});

Deno.test("programs and pictures are no text", () => {
  const elf = Uint8Array.from({ length: 4000 }, (_, at) => at % 256);
  const png = Uint8Array.from([0x89, 80, 78, 71, 13, 10, 26, 10, 0, 0, 0, 13]);
  assertEquals([decode(elf) ?? "none", decode(png) ?? "none"], ["none", "none"]);
});

Deno.test("an empty file is empty text", () => {
  assertEquals(decode(new Uint8Array()), "");
});

Deno.test("an edited text keeps its encoding, its mark and its line endings", () => {
  const files: [before: number[], added: number[]][] = [
    [[0x61, 0x0a], [0xc3, 0xa9, 0x0a]],
    [[0xef, 0xbb, 0xbf, 0x61, 0x0d, 0x0a], [0xc3, 0xa9, 0x0d, 0x0a]],
    [[0x80, 0xe8, 0x0d], [0xe9, 0x0d]],
    [[0xff, 0xfe, 0x61, 0, 0x0d, 0, 0x0a, 0], [0xe9, 0, 0x0d, 0, 0x0a, 0]],
    [[0, 0x61, 0, 0x0a], [0, 0xe9, 0, 0x0a]],
  ];
  for (const [before, added] of files) {
    const { text, form, isWritable } = textFileOf(Uint8Array.from(before))!;
    assertEquals([isWritable, form.isMixed, ...encode(`${text}é\n`, form)!], [true, false, ...before, ...added]);
  }
});

Deno.test("what cannot be written back is noticed", () => {
  assertEquals(encode("ŋ", textFileOf(Uint8Array.of(0xe9))!.form), undefined);
  assertEquals(textFileOf(Uint8Array.of(0xef, 0xbb, 0xbf, 0xe9))!.isWritable, false);
  const japanese = Uint8Array.of(...new TextEncoder().encode("charset=shift_jis "), 0x93, 0xfa);
  assertEquals(textFileOf(japanese)!.isWritable, false);
  const { newline, isMixed } = textFileOf(new TextEncoder().encode("a\r\nb\nc\r\n"))!.form;
  assertEquals([newline, isMixed], ["\r\n", true]);
});
