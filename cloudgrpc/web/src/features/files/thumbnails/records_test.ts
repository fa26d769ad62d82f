import { deepStrictEqual } from "node:assert";
import { readRecords } from "./records.ts";

const BODY = '{"id": "a.1", "length": 4, "final": true}\n\n{}\n{"id": "b.2", "length": 0, "error": "not_found"}\n';

async function parsePieces(pieces: string[]): Promise<unknown[]> {
  const body = new ReadableStream({
    start(stream) {
      for (const piece of pieces) stream.enqueue(new TextEncoder().encode(piece));
      stream.close();
    },
  });
  const records = [];
  for await (const { name, picture, isFinal } of readRecords(new Response(body))) {
    records.push([name, new TextDecoder().decode(picture), isFinal]);
  }
  return records;
}

Deno.test("thumbnail records parse the same wherever the response is split into chunks", async () => {
  for (let at = 0; at <= BODY.length; at++) {
    deepStrictEqual(await parsePieces([BODY.slice(0, at), BODY.slice(at)]), [["a.1", "\n{}\n", true], [
      "b.2",
      "",
      false,
    ]]);
  }
});

Deno.test("truncated thumbnail isn't shown", async () => {
  deepStrictEqual(await parsePieces([BODY.slice(0, BODY.indexOf("\n") + 3)]), []);
});
