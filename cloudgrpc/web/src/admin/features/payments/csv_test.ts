import { deepStrictEqual } from "node:assert";
import { escapeCell, toCsv } from "./csv.ts";

Deno.test("CSV export escapes user input so spreadsheets treat it as text", () => {
  deepStrictEqual(["=1+1", "+a@b.cm", " @x", "a;-1", 'say "no"\n', "a-b@c.cm"].map(escapeCell), [
    "'=1+1",
    "'+a@b.cm",
    `"' @x"`,
    `"a;'-1"`,
    '"say ""no""\n"',
    "a-b@c.cm",
  ]);
});

Deno.test("CSV export uses a decimal comma for fees in French spreadsheets", () => {
  const rows = [{ amount: 1010, fee: 20.2 }];
  deepStrictEqual(toCsv(rows, ["amount", "fee"], ","), "\ufeffamount,fee\r\n1010,20.2\r\n");
  deepStrictEqual(toCsv(rows, ["amount", "fee"], ";"), "\ufeffamount;fee\r\n1010;20,2\r\n");
});
