import { deepStrictEqual } from "node:assert";
import { parseAmount } from "./amounts.ts";

Deno.test("amount parsing follows the currency's number format", () => {
  for (const text of ["2000", "2.000", "2,000", " 2\u202f000 ", "2.000,00"]) {
    deepStrictEqual(parseAmount(text, "XAF"), 2000);
  }
  for (const text of ["15.15", "15,15"]) deepStrictEqual(parseAmount(text, "GHS"), 15.15);
  for (const text of ["1,500", "1,500.00"]) deepStrictEqual(parseAmount(text, "KES"), 1500);
  deepStrictEqual(parseAmount("2.500", "TND"), 2.5);
});

Deno.test("amount parsing rejects ambiguous or invalid input", () => {
  for (const text of ["", "-5", "1e3", "15.15", "1,5,00"]) deepStrictEqual(parseAmount(text, "XAF"), undefined);
  deepStrictEqual(parseAmount("2.000", "GHS"), undefined);
});
