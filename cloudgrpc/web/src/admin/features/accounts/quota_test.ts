import { assertEquals } from "../../../lib/testing.ts";
import { quotaOf } from "./quota.ts";

Deno.test("a quota is a size or a change, in both languages", () => {
  assertEquals(["2 KB", "1,5 Mo", "+1kb", "- 1 GB", "0"].map((text) => quotaOf(text, 5)), [2048, 1572864, 1029, 0, 0]);
});

Deno.test("a quota that could be misread is refused", () => {
  assertEquals(["", "5", "1,500 MB", "1e3 GB", "99999999 TB"].filter((text) => quotaOf(text) !== undefined), []);
});
