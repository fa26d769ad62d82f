import { deepStrictEqual } from "node:assert";
import { parseQuota } from "./quota.ts";

Deno.test("quota input accepts an absolute or relative size, in English or French units", () => {
  deepStrictEqual(["2 KB", "1,5 Mo", "+1kb", "- 1 GB", "0"].map((text) => parseQuota(text, 5)), [
    2048,
    1572864,
    1029,
    0,
    0,
  ]);
});

Deno.test("quota input rejects ambiguous or invalid values", () => {
  deepStrictEqual(["", "5", "1,500 MB", "1e3 GB", "99999999 TB"].filter((text) => parseQuota(text) !== undefined), []);
});
