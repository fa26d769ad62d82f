import { assertEquals } from "../../../lib/testing.ts";
import { cell } from "./csv.ts";

Deno.test("what people typed stays text in a spreadsheet", () => {
  assertEquals(["=1+1", "+a@b.cm", " @x", "a;-1", 'say "no"\n', "a-b@c.cm"].map(cell), [
    "'=1+1",
    "'+a@b.cm",
    `"' @x"`,
    `"a;'-1"`,
    '"say ""no""\n"',
    "a-b@c.cm",
  ]);
});
