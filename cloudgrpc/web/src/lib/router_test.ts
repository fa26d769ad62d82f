import { parse } from "./router.ts";
import { assertEquals } from "./testing.ts";

Deno.test("folder URL is parsed into decoded path segments", () => {
  assertEquals(parse("/files/Caf%C3%A9/a%2Fb").parts, ["Café", "a/b"]);
});
