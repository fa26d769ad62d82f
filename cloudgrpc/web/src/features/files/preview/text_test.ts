import { assertEquals } from "../../../lib/testing.ts";
import { decode } from "./text.ts";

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
