import { deepStrictEqual } from "node:assert";
import { createPdf } from "./pdf.ts";

Deno.test("PDF cross-reference table has the byte offset of every object", async () => {
  const jpeg = new Blob([new Uint8Array([0xff, 0xd8, 0xe9, 0])]);
  const pdf = createPdf([0, 1].map((turns) => ({ jpeg, width: 3, height: 4, turns })));
  const text = new TextDecoder("latin1").decode(await pdf.arrayBuffer());
  const table = text.slice(Number(/startxref\n(\d+)/.exec(text)![1]));
  const starts = [...table.matchAll(/(\d{10}) 00000 n/g)].map(([, offset]) =>
    text.slice(Number(offset)).split("\n")[0]
  );
  deepStrictEqual(table.split("\n")[0], "xref");
  deepStrictEqual(starts, [1, 2, 3, 4, 5, 6, 7, 8].map((number) => `${number} 0 obj`));
});
