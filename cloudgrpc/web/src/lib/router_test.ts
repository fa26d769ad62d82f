import { parse } from "./router.ts";
import { assertEquals } from "./testing.ts";

Deno.test("a folder's address holds its names", () => {
  assertEquals(parse("/files/Caf%C3%A9/a%2Fb").parts, ["Café", "a/b"]);
});
