import { assertEquals } from "../../../lib/testing.ts";
import { cell, csvOf } from "./csv.ts";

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

Deno.test("a fee stays a number in a French spreadsheet", () => {
  const rows = [{ amount: 1010, fee: 20.2 }];
  assertEquals(csvOf(rows, ["amount", "fee"], ","), "\ufeffamount,fee\r\n1010,20.2\r\n");
  assertEquals(csvOf(rows, ["amount", "fee"], ";"), "\ufeffamount;fee\r\n1010;20,2\r\n");
});
