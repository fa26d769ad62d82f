import { deepStrictEqual } from "node:assert";
import { size } from "./format.ts";
import { language } from "./language.ts";
import cases from "./size_cases.json" with { type: "json" };

Deno.test("size formatting rounds the same way as in emails and the terminal", () => {
  language.value = "en";
  for (const { bytes, shown } of cases) deepStrictEqual(size(bytes).replace("\u00a0", " "), shown);
});
