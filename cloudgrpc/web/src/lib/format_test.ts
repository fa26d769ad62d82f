import { size } from "./format.ts";
import { language } from "./language.ts";
import cases from "./size_cases.json" with { type: "json" };
import { assertEquals } from "./testing.ts";

Deno.test("size formatting rounds the same way as in emails and the terminal", () => {
  language.value = "en";
  for (const { bytes, shown } of cases) assertEquals(size(bytes).replace("\u00a0", " "), shown);
});
